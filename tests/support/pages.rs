/// Runs the Rust blocks of each page. `.ci/documents` fails if a page with a Rust block is in no such list.
macro_rules! pages {
    ($($name:ident: $path:literal;)*) => {$(
        #[doc = include_str!($path)]
        mod $name {}
    )*};
}
