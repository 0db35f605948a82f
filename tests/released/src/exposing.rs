//! Lets this program call `Pages::expose` also with a release that lacks it. Where it exists, the inherent method wins.

use distributed_actor::Pages;

pub trait Expose: Sized {
    #[must_use]
    fn expose(self, _: &str) -> Self {
        self
    }
}

impl Expose for Pages {}
