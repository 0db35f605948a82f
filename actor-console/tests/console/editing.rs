//! Works with stored entities in Chromium, as a user does. `.ci/servers` runs this test.

use std::process::Stdio;

use actor_console::Console;
use serde_json::{Value, json};
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    process::{Child, ChildStdout, Command},
    time::timeout,
};

use crate::{
    shop::IN_THE_END,
    stored::{Note, ODD_KEY, notes},
};

/// A tab of Chromium, which is driven through the DevTools protocol.
struct Tab {
    browser: Child,
    answers: BufReader<ChildStdout>,
    session: Option<Value>,
    _profile: tempfile::TempDir,
}

/// Functions for the scripts of the test. Each waits until the page has what it looks for.
const HELPERS: &str = "
    const find = async (selector, text = '') => {
        for (;;) {
            const found = [...document.querySelectorAll(selector)].find((element) => element.textContent.includes(text));
            if (found) return found;
            await new Promise((resolve) => setTimeout(resolve, 20));
        }
    };
    const click = async (selector, text) => (await find(selector, text)).click();
    window.confirm = () => true;";

impl Tab {
    async fn open(url: &str) -> Self {
        let profile = tempfile::tempdir().unwrap();
        let mut browser = Command::new("sh");
        // The protocol uses the descriptors 3 and 4.
        browser.args(["-c", r#"exec "${CHROMIUM:-chromium}" "$@" 3<&0 4>&1 < /dev/null > /dev/null 2>&1"#, "sh"]);
        browser.args(["--headless=new", "--no-sandbox", "--disable-gpu", "--remote-debugging-pipe"]);
        browser.args(["--disable-background-networking", "--window-size=1360,760"]);
        browser.arg(format!("--user-data-dir={}", profile.path().display()));
        let mut browser = browser.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
        let answers = BufReader::new(browser.stdout.take().unwrap());
        let mut tab = Self { browser, answers, session: None, _profile: profile };
        let target = tab.ask("Target.createTarget", json!({ "url": "about:blank" })).await["targetId"].take();
        let mut attached = tab.ask("Target.attachToTarget", json!({ "targetId": target, "flatten": true })).await;
        tab.session = Some(attached["sessionId"].take());
        tab.ask("Page.navigate", json!({ "url": url })).await;
        tab
    }

    async fn ask(&mut self, method: &str, params: Value) -> Value {
        let mut request = json!({ "id": 1, "method": method, "params": params });
        if let Some(session) = &self.session {
            request["sessionId"] = session.clone();
        }
        self.browser.stdin.as_mut().unwrap().write_all(format!("{request}\0").as_bytes()).await.unwrap();
        loop {
            let mut message = Vec::new();
            let read = timeout(IN_THE_END, self.answers.read_until(0, &mut message)).await;
            assert!(read.is_ok() && message.pop().is_some(), "Chromium has not answered {request}");
            let mut message: Value = serde_json::from_slice(&message).unwrap();
            if message["id"] == 1 {
                assert!(message["error"].is_null() && message["result"]["exceptionDetails"].is_null(), "{message}");
                return message["result"].take();
            }
        }
    }

    /// Runs the body of an async function, and checks that no text has become markup.
    async fn run(&mut self, script: &str) -> Value {
        let check = "if (document.getElementById('owned')) throw new Error('text has become markup')";
        let expression = format!("(async () => {{ {HELPERS} try {{ {script} }} finally {{ {check} }} }})()");
        let params = json!({ "expression": expression, "awaitPromise": true, "returnByValue": true });
        self.ask("Runtime.evaluate", params).await["result"]["value"].take()
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium: see `.ci/servers`"]
async fn a_user_finds_edits_and_deletes_an_entity_and_sees_failing_posts() {
    let [one, two] = notes(|builder| builder).await;
    let note = two.entity::<Note>(ODD_KEY);
    let text = "</textarea><b id=owned>, {\"\\";
    note.write(text.into(), u64::MAX).await.unwrap();
    one.entity::<Note>("<s id=owned>sender").post_in_vain().await.unwrap();
    let console = Console::builder().allow_changing_entities().serve(&one, "127.0.0.1:0").await.unwrap();
    let mut tab = Tab::open(&console.url()).await;

    let failing = "await click('a', 'Posts keep failing'); await find('h2', 'Posts that keep failing');
        return (await find('tr', 'refuse')).textContent";
    let row = tab.run(failing).await;
    for part in ["<s id=owned>sender", "<i id=owned>receiver", "panicked"] {
        assert!(row.as_str().unwrap().contains(part), "{row}");
    }

    let drop = "await click('a', 'open posts'); await find('h1', 'Open posts'); await click('button', 'Retry now');
        const row = (await find('tr', 'sending')).textContent;
        await click('button', 'Drop'); await find('strong', 'No open posts'); location.hash = '#/entities'; return row";
    assert!(tab.run(drop).await.as_str().unwrap().contains("<i id=owned>receiver"));

    let open = "await click('td.name > a', 'Note'); await find('h1', 'Stored'); await find('td a', 'sender');
        (await find('input[name=prefix]')).value = '<b'; await click('button', 'List');
        await find('form[data-key*=prefix]'); await find('td a', '<b');
        const keys = [...document.querySelectorAll('td')].map((cell) => cell.textContent);
        await click('td a'); return [keys, (await find('textarea')).value]";
    let shown = tab.run(open).await;
    assert_eq!(shown[0], json!([ODD_KEY]));
    let json: Value = serde_json::from_str(shown[1].as_str().unwrap()).unwrap();
    assert_eq!(json["state"], json!({ "text": text, "number": u64::MAX }));

    let refused = "(await find('textarea')).value += '}';
        const message = new Promise((resolve) => (window.alert = resolve));
        await click('button', 'Import'); return await message";
    assert!(tab.run(refused).await.as_str().unwrap().contains("JSON"));
    // The refused text is still there, also after the page has been updated.
    let edit = "await click('button.live'); await click('button.live'); await find('button.live', 'Live');
        const area = await find('textarea'); area.value = area.value.slice(0, -1).replace('551615', '551613');
        await click('button', 'Import'); await find('textarea', '551613')";
    tab.run(edit).await;
    assert_eq!(note.read().await, Ok((text.into(), u64::MAX - 2)));

    let address = tab.run("return location.origin + '/api/entities/state?' + location.hash.split('?')[1]").await;
    let mut other_site = Tab::open("data:text/html,other").await;
    let attack = format!("return await fetch({address}, {{ method: 'DELETE' }}).then(() => 'sent', () => 'refused')");
    assert_eq!(other_site.run(&attack).await, "refused");
    assert_eq!(note.read().await, Ok((text.into(), u64::MAX - 2)));

    tab.run("await click('button', 'Delete'); await find('p', 'no state')").await;
    assert_eq!(note.read().await, Ok((String::new(), 0)));
}
