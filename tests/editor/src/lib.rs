//! Has each kind of impl that the macro numbers.

pub mod calls;
pub mod generic;
pub mod others;
pub mod shop;
