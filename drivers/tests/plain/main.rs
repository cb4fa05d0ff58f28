//! Nodes without an executor, in virtual time. The simulator runs them with faults.

mod requests;
mod rig;
mod state;
