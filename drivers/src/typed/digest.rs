//! The digest of a state. It leaves out the zeros at the end, which only new firmware may have.
//!
//! It covers the encoded bytes, so equal states must encode equally: use `BTreeMap`, not `HashMap`.

use postcard::ser_flavors::Flavor;

use super::TypedState;
use crate::DigestWriter;

/// Adds a state of any length to `digest`.
pub(super) fn add(state: &impl TypedState, digest: &mut DigestWriter) {
    // A state that cannot be encoded stops at the same byte on all nodes.
    _ = postcard::serialize_with_flavor(state, WithoutLastZeros { digest, zeros: 0 });
}

struct WithoutLastZeros<'d> {
    digest: &'d mut DigestWriter,
    /// The number of zeros that wait for another byte.
    zeros: usize,
}

impl Flavor for WithoutLastZeros<'_> {
    type Output = ();

    fn try_push(&mut self, byte: u8) -> postcard::Result<()> {
        if byte == 0 {
            self.zeros += 1;
        } else {
            (0..core::mem::take(&mut self.zeros)).for_each(|_| self.digest.add(&[0]));
            self.digest.add(&[byte]);
        }
        Ok(())
    }

    fn finalize(self) -> postcard::Result<()> {
        Ok(())
    }
}
