//! The arguments of a message, as a mailbox stores them: short ones in place, long ones in a box.

/// The length of the longest arguments that are stored in place, in bytes. Each place in a mailbox is as long as the
/// actor's longest message.
const LENGTH_MAX: usize = 40;

/// Returns `true` if these arguments are stored in place.
#[must_use]
pub const fn is_short<Args>() -> bool {
    size_of::<Args>() <= LENGTH_MAX
}

/// The stored arguments.
pub type Packed<Args, const IS_SHORT: bool> = <Args as Pack<IS_SHORT>>::Packed;

/// Selects the type that stores a value.
pub trait Pack<const IS_SHORT: bool> {
    /// The value itself, or a box.
    type Packed;
}

impl<T> Pack<true> for T {
    type Packed = T;
}

impl<T> Pack<false> for T {
    type Packed = Box<T>;
}

/// A type that stores a `T`.
pub trait Packing<T> {
    /// Stores the value.
    fn pack(value: T) -> Self;
    /// Returns the value.
    fn unpack(self) -> T;
}

impl<T> Packing<T> for T {
    #[inline(always)]
    fn pack(value: T) -> T {
        value
    }

    #[inline(always)]
    fn unpack(self) -> T {
        self
    }
}

impl<T> Packing<T> for Box<T> {
    fn pack(value: T) -> Self {
        Self::new(value)
    }

    fn unpack(self) -> T {
        *self
    }
}
