//! A call runs as the user of its login, whichever way it takes.

mod changes;
mod model;
mod server;
mod site;
