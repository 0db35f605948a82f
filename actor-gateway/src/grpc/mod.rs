//! Serves gRPC.

mod call;
mod health;
mod reflection;
mod serve;
mod status;

pub(crate) use self::{
    serve::{is_public, serve},
    status::to_status,
};
