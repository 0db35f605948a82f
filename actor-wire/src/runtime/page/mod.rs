//! The runtime in a web page. It has one thread, and is always current.

pub mod coop;
mod panics;
mod tasks;
mod timers;

use std::time::{Duration, SystemTime};

use wasm_bindgen::prelude::*;
pub use web_time::Instant;

pub use self::{
    coop::yield_now,
    panics::*,
    tasks::*,
    timers::{sleep_until as sleep_until_or_end, *},
};

// These exist in windows and in workers. Node.js has all but the last.
#[wasm_bindgen]
extern "C" {
    #[wasm_bindgen(js_name = setTimeout)]
    fn set_timeout(run: &JsValue, millis: f64) -> JsValue;
    #[wasm_bindgen(js_name = clearTimeout)]
    fn clear_timeout(timer: &JsValue);
    #[wasm_bindgen(js_name = queueMicrotask)]
    fn queue_microtask(run: &JsValue);
    #[wasm_bindgen(js_name = addEventListener, catch)]
    fn add_event_listener(event: &str, run: &JsValue) -> Result<(), JsValue>;
}

fn callback(run: fn()) -> JsValue {
    Closure::<dyn Fn()>::new(run).into_js_value()
}

/// Returns the current time.
#[must_use]
pub fn now() -> Instant {
    Instant::now()
}

/// Returns the system's time.
#[must_use]
pub fn system_time() -> SystemTime {
    let since = web_time::SystemTime::now().duration_since(web_time::UNIX_EPOCH);
    SystemTime::UNIX_EPOCH + since.unwrap_or(Duration::ZERO)
}

/// Returns 0, because a page has no worker threads.
#[must_use]
pub fn workers_of(_: &Handle) -> usize {
    0
}

/// Returns the number of threads that run tasks.
#[must_use]
pub fn workers() -> usize {
    1
}

/// Returns a number that others cannot predict. The keys of `RandomState` are the same in each page.
#[must_use]
pub fn random() -> u64 {
    getrandom::u64().unwrap_throw()
}
