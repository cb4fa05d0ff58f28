//! Error propagation inside the log.
//!
//! An [`Error`] has 24 bytes, and each `?` would copy them. So the log notes its own errors in one
//! place, and its functions return a [`Failure`], which fits into a register.

use core::convert::Infallible;

use quoring_ports::{Defect, Medium};

use super::buffers::Buffers;
use super::error::{Damage, Error};
use super::io::Io;

/// An [`Error`] without its details.
#[derive(Debug)]
#[must_use]
pub(super) enum Failure<E> {
    Medium(E),
    /// The error that was last passed to [`Io::fail`].
    Noted,
}

impl<E> From<E> for Failure<E> {
    fn from(error: E) -> Self {
        Self::Medium(error)
    }
}

/// The kinds of [`Damage`] that have no details.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Flaw {
    Header,
    Batch,
    Number,
    Missing,
    Order,
    Entry,
}

impl Flaw {
    pub(super) const fn damage(self) -> Damage {
        match self {
            Self::Header => Damage::Header,
            Self::Batch => Damage::Batch,
            Self::Number => Damage::Number,
            Self::Missing => Damage::Missing,
            Self::Order => Damage::Order,
            Self::Entry => Damage::Entry,
        }
    }
}

impl<M: Medium, const MAX_WORD: usize, B: Buffers> Io<M, MAX_WORD, B> {
    /// Notes an error that is not one of the medium.
    #[inline(always)] // Most errors are then a single store.
    pub(super) const fn fail(&mut self, error: Error<Infallible>) -> Failure<M::Error> {
        self.noted = error;
        Failure::Noted
    }

    /// Notes damage at an offset of a page.
    #[cfg_attr(target_pointer_width = "32", inline(never))]
    pub(super) const fn corrupt(&mut self, page: usize, offset: u32, flaw: Flaw) -> Failure<M::Error> {
        self.fail(Error::Corrupt { page: page as u32, offset, damage: flaw.damage() })
    }

    /// Returns the defect of the medium that the last failure stands for.
    pub(super) const fn defect(&self, failure: &Failure<M::Error>) -> Option<Defect> {
        match failure {
            Failure::Medium(_) => None,
            Failure::Noted => self.noted.defect(),
        }
    }

    /// Returns the last failure with its details.
    pub(super) fn explain(&self, failure: Failure<M::Error>) -> Error<M::Error> {
        if let Failure::Medium(error) = failure {
            return Error::Medium(error);
        }
        let noted = self.noted;
        match noted {
            Error::Full => Error::Full,
            Error::TooLarge(size) => Error::TooLarge(size),
            Error::Record(error) => Error::Record(error),
            Error::Corrupt { page, offset, damage } => Error::Corrupt { page, offset, damage },
            Error::WrongOwner(owner) => Error::WrongOwner(owner),
            Error::NotBlank(page) => Error::NotBlank(page),
            Error::Unreliable => Error::Unreliable,
            Error::Version(version) => Error::Version(version),
            Error::WrongGeometry => Error::WrongGeometry,
            Error::NotRecovered => Error::NotRecovered,
            Error::Halted => Error::Halted,
            Error::Exhausted => Error::Exhausted,
            Error::WornOut => Error::WornOut,
            Error::OtherBoard => Error::OtherBoard,
            Error::WriteProtected => Error::WriteProtected,
            Error::PageSize => Error::PageSize,
            Error::Refusing => Error::Refusing,
        }
    }
}
