//! Builds a page, so that one command runs the example. In a project of your own, a tool such as `trunk` does that.

use std::{env, error::Error, fs, path::PathBuf, process::Command};

use axum::{Router, http::header::CONTENT_TYPE, routing::get};
use wasm_bindgen_cli_support::Bindgen;

const TARGET: &str = "wasm32-unknown-unknown";

/// Runs `cargo build` with these arguments, which make the module at the path `module` in the target's folder.
/// Returns the routes `/page.js` and `/page_bg.wasm`.
pub fn build_page(arguments: &[&str], module: &str) -> Result<Router, Box<dyn Error>> {
    let workspace = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("..");
    let built = env::var_os("CARGO_TARGET_DIR").map_or_else(|| Ok(workspace.join("target")), std::path::absolute)?;
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["build", "--target", TARGET, "--target-dir"]).arg(&built).args(arguments);
    if !cargo.current_dir(workspace).status()?.success() {
        return Err(format!("the page could not be built; it needs `rustup target add {TARGET}`").into());
    }
    let module = built.join(TARGET).join(module);
    let folder = module.with_extension("web");
    let mut bindgen = Bindgen::new();
    bindgen.input_path(module).out_name("page").web(true)?.omit_default_module_path(false);
    bindgen.remove_name_section(!cfg!(debug_assertions)).generate(&folder)?;
    let file = |name: &str, kind| fs::read(folder.join(name)).map(|bytes| get(([(CONTENT_TYPE, kind)], bytes)));
    let routes = Router::new().route("/page.js", file("page.js", "text/javascript")?);
    Ok(routes.route("/page_bg.wasm", file("page_bg.wasm", "application/wasm")?))
}
