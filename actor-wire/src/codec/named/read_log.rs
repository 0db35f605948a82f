//! What the sender of a value learns when it reads that value back.

/// How a type has read the parts of a value.
///
/// A part is identified by the number of bytes that are left where it begins. So the list is in falling order.
#[derive(Default)]
pub(in crate::codec) struct ReadLog {
    /// The parts that it has passed over, or has read without saying as what.
    pub(super) untyped: Vec<usize>,
    /// `true` if it has failed because a field is not written.
    pub(in crate::codec) lacks_field: bool,
}
