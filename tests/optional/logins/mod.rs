//! A call runs as the user of its node, whichever way it takes.

mod model;
mod one_user;
mod server;
mod site;
