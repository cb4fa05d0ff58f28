//! Nodes without an executor, in virtual time. The simulator runs them with faults.

mod expiry;
mod requests;
mod rig;
mod state;
