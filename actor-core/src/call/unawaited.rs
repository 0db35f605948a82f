//! Stand-ins for the methods of `Result` on a call, whose only purpose is the error for a missing `.await`.
//!
//! They take `&mut self`, so the compiler prefers a trait's method of the same name, such as `TryFutureExt::map_err`.

use crate::{Call, Callable, Method, system::assertions::IsAwaited};

macro_rules! stand_ins {
    ($($name:ident($($argument:ty)?))*) => {
        #[doc(hidden)]
        #[allow(clippy::wrong_self_convention, reason = "nothing can call them")]
        impl<M: Method<A>, A: ?Sized + Callable> Call<'_, M, A> {$(
            pub fn $name<T>(&mut self $(, _: $argument)?) -> T
            where
                Self: IsAwaited,
            {
                IsAwaited::impossible(self)
            }
        )*}
    };
}

stand_ins! {
    err() expect(&str) expect_err(&str) is_err() is_ok() map_err(impl Sized) ok() unwrap() unwrap_err()
    unwrap_or(impl Sized) unwrap_or_default() unwrap_or_else(impl Sized)
}
