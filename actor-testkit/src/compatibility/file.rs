//! The text of a file: the latest version of an interface, followed by the earlier forms of an entity's state.

use actor_wire::{InterfaceText, StoredState};

/// The line before each earlier form.
const EARLIER: &str = "earlier state";
const EXPLANATION: &str = " // stored states may still have this form";

/// A file, as far as it can be split without parsing.
pub(super) struct Recorded<'a> {
    /// The lines of the latest version, and then those of each earlier form, the oldest first.
    parts: Vec<Vec<&'a str>>,
}

impl<'a> Recorded<'a> {
    pub(super) fn split(text: &'a str) -> Self {
        // An editor or git may have changed the line breaks.
        let lines: Vec<_> = text.lines().map(str::trim_end).collect();
        Self { parts: lines.split(|line| line.starts_with(EARLIER)).map(<[_]>::to_vec).collect() }
    }

    /// Returns the text of the latest version.
    pub(super) fn latest(&self) -> String {
        self.parts[0].join("\n").trim_end().into()
    }

    /// Returns the earlier forms of the state, the oldest first.
    pub(super) fn earlier(&self) -> Result<Vec<StoredState>, String> {
        let mut forms = Vec::new();
        let mut lines_before = self.parts[0].len() + 1;
        for lines in &self.parts[1..] {
            // The empty lines keep the numbers in an error right.
            let form = InterfaceText::parse(&("\n".repeat(lines_before) + lines.join("\n").as_str()))?;
            forms.push(form.state.ok_or_else(|| format!("line {lines_before}: the form lacks the line `entity`"))?);
            lines_before += lines.len() + 1;
        }
        Ok(forms)
    }
}

/// Returns the text of a file for the `current` program. It keeps the `earlier` forms that the program's `state` can load,
/// each once.
pub(super) fn join(current: &str, state: Option<StoredState>, earlier: Vec<StoredState>) -> String {
    let Some(state) = state else { return current.into() };
    let mut forms = Vec::new();
    for form in earlier.into_iter().filter(|form| form.kind == state.kind && state.check_loads(form).is_ok()) {
        let form = print(form);
        forms.retain(|known| *known != form);
        forms.push(form);
    }
    let own = print(state);
    let others = forms.iter().filter(|form| **form != own);
    others.fold(current.into(), |text, form| format!("{text}\n{EARLIER}{EXPLANATION}\n\n{form}"))
}

fn print(state: StoredState) -> String {
    InterfaceText { state: Some(state), ..InterfaceText::default() }.print()
}
