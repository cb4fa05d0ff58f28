//! The flash log alone, without a node: a log on a mock medium, and a model of its content.

pub mod model;
pub mod rig;
