//! The generated client.

use std::path::Path;

use hyper::Request;

use super::{ask, gateway, members, node};
use crate::{
    clients::{packages, run},
    web::Web,
};

/// Compiles files in `folder` with the strictest options.
pub(super) async fn compile(folder: &Path, files: &[&str]) {
    std::fs::write(folder.join("package.json"), r#"{ "type": "module" }"#).unwrap();
    let tsc =
        "--yes --package typescript@5 tsc --strict --noUnusedLocals --skipLibCheck --target es2022 --module nodenext";
    let compiled = run(folder, "npx", &tsc.split(' ').chain(files.iter().copied()).collect::<Vec<_>>()).await;
    assert!(compiled.is_ok(), "{}", compiled.unwrap_err());
}

#[tokio::test]
async fn the_client_is_served_without_a_token_and_is_the_one_from_code() {
    let node = node().await;
    let (status, text) = ask(Web::of(gateway(&node)).await, Request::get("/client.ts"), "").await;
    assert_eq!((status, &text), (200, &gateway(&node).typescript()));
    assert!(text.contains(r#""total": Watchable<{ }, bigint>;"#) && !text.contains("import "), "{text}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Node.js: see .ci/servers"]
async fn the_client_is_typed_retries_once_reconnects_and_keeps_integers_whole() {
    let [a, b] = members().await;
    let webs = [Web::of(gateway(&a)).await, Web::of(gateway(&b).long_integers_as_text()).await];
    let folder = packages("gateway-client");
    std::fs::write(folder.join("client.ts"), gateway(&a).typescript()).unwrap();
    std::fs::write(folder.join("boards.ts"), include_str!("../../clients/boards.ts")).unwrap();
    compile(&folder, &["boards.ts"]).await;
    for key in ["compiled", "served"] {
        let program = format!(
            "await (await import('./boards.js')).check('{key}', ['http://{}', 'http://{}/'])",
            webs[0].0, webs[1].0
        );
        let printed = run(&folder, "node", &["--input-type=module", "-e", &program]).await;
        assert_eq!(printed.as_deref(), Ok("all as expected\n"), "{key}");
        std::fs::write(folder.join("client.js"), ask(webs[0], Request::get("/client.js"), "").await.1).unwrap();
    }
}
