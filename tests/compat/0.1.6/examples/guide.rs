//! Runs the code blocks of the release's guide and README as doc tests.

#[path = "drivers/src/guide.rs"]
pub mod guide;

#[cfg(doctest)]
#[doc = include_str!("README.md")]
struct Readme;
