//! Long searches for a schedule that breaks a rule of the core. They are optimized, unlike the
//! tests of `tests/suite`.

mod exploration;
mod fault_schedules;
mod timeout_change;
