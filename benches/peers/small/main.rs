//! A program with 20 small actors, which the framework's macro `actor!` defines. Each gets a message and a call.

#[macro_use]
mod actor;

macro_rules! actors {
    ($($module:ident::$actor:ident $($asynchronous:ident)?,)*) => {
        $(mod $module {
            actor!($actor $($asynchronous)?);
        })*

        fn main() -> Result<(), Box<dyn std::error::Error>> {
            actor::block_on(async |system| {
                let mut served = 0;
                $(served += $module::call_all(system).await?;)*
                println!("{served} calls");
                Ok(())
            })
        }
    };
}

// The second method of every fourth actor awaits.
actors! {
    a::A, b::B, c::C, d::D async, e::E, f::F, g::G, h::H async, i::I, j::J,
    k::K, l::L async, m::M, n::N, o::O, p::P async, q::Q, r::R, s::S, t::T async,
}
