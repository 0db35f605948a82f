//! Empty: only a package with a library can have its features enabled by another one.
