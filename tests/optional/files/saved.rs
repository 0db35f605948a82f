//! The forms in which a file arrives.

use std::fmt::{Debug, Display};

use base64::{Engine, prelude::BASE64_STANDARD};
use tempfile::TempDir;

/// Returns a text in each form that keeps its meaning, with the name of the form.
pub(crate) fn text_forms(text: &str) -> Vec<(&'static str, Vec<u8>)> {
    let text = text.replace('\r', "");
    let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    vec![
        ("plain", text.clone().into()),
        ("byte order mark", format!("\u{feff}{text}").into()),
        ("CRLF", text.replace('\n', "\r\n").into()),
        ("CR", text.replace('\n', "\r").into()),
        ("UTF-16LE", windows.encode_utf16().flat_map(u16::to_le_bytes).collect()),
        ("UTF-16BE", windows.encode_utf16().flat_map(u16::to_be_bytes).collect()),
        ("no last line break", text.trim_end().into()),
        ("one line", format!("{}\n", text.replace('\n', " ")).into()),
        ("indented", format!("  {}\n", text.replace('\n', "\t\n  ")).into()),
    ]
}

/// Returns one PEM block in each form that is read. Two files of the same form can be joined.
pub(super) fn pem_forms(pem: &str) -> Vec<(&'static str, Vec<u8>)> {
    let mut forms = text_forms(pem);
    forms.retain(|(form, _)| *form != "one line");
    forms.push(("comments", format!("\n# BEGIN Főtanúsítvány\nsubject=CN = a\n{pem}---\n").into()));
    forms.push(("comment in Latin-1", [b"# M\xfcller\n", pem.as_bytes()].concat()));
    forms
}

/// Returns one PEM block in each form that is read, which includes DER.
pub(super) fn forms(pem: &str) -> Vec<(&'static str, Vec<u8>)> {
    let mut forms = pem_forms(pem);
    forms.push(("DER", der(pem)));
    forms
}

/// Returns one PEM block in each form that has to be converted.
pub(super) fn refused_forms(pem: &str) -> Vec<(&'static str, Vec<u8>)> {
    vec![
        ("one line", format!("{}\n", pem.replace(['\r', '\n'], " ")).into()),
        ("escaped", format!("{}\n", pem.escape_debug()).into()),
        ("no white space", pem.replace(['\r', '\n'], "").into()),
        ("quoted", format!("\"{}\"\n", pem.trim_end()).into()),
        ("marker commented out", format!("#{pem}").into()),
        ("commented out", pem.lines().flat_map(|line| format!("# {line}\n").into_bytes()).collect()),
        ("UTF-16 without a mark", pem.encode_utf16().flat_map(u16::to_le_bytes).collect()),
    ]
}

pub(super) fn der(pem: &str) -> Vec<u8> {
    let body: String = pem.lines().filter(|line| !line.starts_with('-')).collect();
    BASE64_STANDARD.decode(body).unwrap()
}

pub(super) fn block(label: &str, der: &[u8]) -> String {
    format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", BASE64_STANDARD.encode(der))
}

/// Writes a file, and returns its path.
pub(super) fn save(folder: &TempDir, name: &str, content: impl AsRef<[u8]>) -> String {
    let path = folder.path().join(name);
    std::fs::write(&path, content).unwrap();
    path.to_str().unwrap().into()
}

/// Checks that an error names its cause, and has no part of the secret, as text or as numbers.
#[track_caller]
pub(super) fn assert_discreet(error: impl Debug + Display, cause: &str, secret: &str) {
    let printed = format!("{error} {error:?}");
    assert!(error.to_string().contains(cause), "expected `{cause}`: {printed}");
    let lines = secret.lines().filter(|line| !line.starts_with('-'));
    for part in lines.flat_map(|line| line.as_bytes().windows(8)) {
        assert!(!printed.contains(str::from_utf8(part).unwrap()), "{printed}");
        assert!(!printed.contains(format!("{part:?}").trim_matches(['[', ']'])), "{printed}");
    }
}

/// Returns a DER value with these fields.
pub(super) fn value(tag: u8, fields: &[&[u8]]) -> Vec<u8> {
    let content = fields.concat();
    let header = match u16::try_from(content.len()).unwrap().to_be_bytes() {
        [0, low @ ..0x80] => vec![tag, low],
        [0, low] => vec![tag, 0x81, low],
        [high, low] => vec![tag, 0x82, high, low],
    };
    [header, content].concat()
}

pub(super) fn pkcs_7(certificates: &[u8], lists: &[u8]) -> String {
    let data =
        value(0x30, &[&[2, 1, 1, 0x31, 0, 0x30, 0], &value(0xa0, &[certificates]), &value(0xa1, &[lists]), &[0x31, 0]]);
    let signed_data = [6, 9, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 7, 2];
    block("PKCS7", &value(0x30, &[&signed_data, &value(0xa0, &[&data])]))
}
