//! One workload of the grid.

use std::{num::ParseIntError, str::FromStr};

#[derive(Clone, Copy)]
pub(crate) struct Cell {
    pub(crate) server: ServerKind,
    pub(crate) shape: Shape,
    /// Each client has a connection of its own.
    pub(crate) clients: usize,
    /// The callers of all clients together.
    pub(crate) callers: usize,
    pub(crate) method: Method,
    /// The number of items or bytes in a call. A method that returns one record takes it as the id.
    pub(crate) size: usize,
}

#[derive(Clone, Copy)]
pub(crate) enum ServerKind {
    /// Runs calls side by side.
    Cloned,
    /// A cloned server with the option `blocking`.
    Blocking,
    /// Runs one call at a time.
    Actor,
}

/// What each caller does, again and again.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Shape {
    /// Calls from a task.
    Ask,
    /// Calls from the thread of `block_on`.
    Main,
    /// Makes several calls with `join_all`.
    Fanout,
    /// Sleeps before each call.
    Paced,
    /// Calls from a task, and is measured by processor time.
    Cost,
    /// Starts a client, calls once, and shuts the client down.
    Visit,
}

/// A method of [`Api`](crate::api::Api).
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Method {
    Get,
    /// `get` with three keys of metadata, which only this project sends.
    Tagged,
    /// `get` with a token that an interceptor turns into a user, which only this project does.
    Login,
    Query,
    Compute,
    List,
    Profiles,
    Label,
    Upload,
    Download,
}

impl FromStr for Cell {
    type Err = String;

    fn from_str(id: &str) -> Result<Self, String> {
        let parts: Vec<&str> = id.split('/').collect();
        let [_table, server, shape, clients, callers, call] = parts[..] else {
            return Err(format!("expected TABLE/SERVER/SHAPE/CLIENTS/CALLERS/METHOD[:SIZE], not {id}"));
        };
        let server = match server {
            "cloned" => ServerKind::Cloned,
            "blocking" => ServerKind::Blocking,
            "actor" => ServerKind::Actor,
            _ => return Err(format!("there is no server {server}")),
        };
        let shape = match shape {
            "ask" => Shape::Ask,
            "main" => Shape::Main,
            "fanout" => Shape::Fanout,
            "paced" => Shape::Paced,
            "cost" => Shape::Cost,
            "visit" => Shape::Visit,
            _ => return Err(format!("there is no shape {shape}")),
        };
        let (method, size) = call.split_once(':').unwrap_or((call, "1"));
        let method = match method {
            "get" => Method::Get,
            "tagged" => Method::Tagged,
            "login" => Method::Login,
            "query" => Method::Query,
            "compute" => Method::Compute,
            "list" => Method::List,
            "profiles" => Method::Profiles,
            "label" => Method::Label,
            "upload" => Method::Upload,
            "download" => Method::Download,
            _ => return Err(format!("there is no method {method}")),
        };
        let clients = parse(clients)?;
        let callers = parse(callers)?;
        if clients == 0 || callers < clients {
            return Err(format!("{id} needs at least one client, and a caller for each"));
        }
        if shape == Shape::Main && callers > 1 {
            return Err(format!("the shape main has one caller, not {callers}"));
        }
        Ok(Self { server, shape, clients, callers, method, size: parse(size)? })
    }
}

pub(crate) fn parse<T: FromStr<Err = ParseIntError>>(text: &str) -> Result<T, String> {
    text.parse().map_err(|error| format!("{text} is not a valid number: {error}"))
}
