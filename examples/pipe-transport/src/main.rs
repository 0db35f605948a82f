//! Runs the example, which needs the pipes of Unix.

#[cfg(unix)]
mod family;

#[cfg(unix)]
fn main() -> Result<(), Box<dyn std::error::Error>> {
    family::main()
}

#[cfg(not(unix))]
fn main() -> Result<(), &'static str> {
    Err("this example needs the pipes of Unix")
}
