//! Errors that cannot be encoded, as their text and causes.

use std::{
    error::Error,
    fmt,
    io::{self, ErrorKind},
};

use serde::{Deserialize, Serialize};

use crate::{Code, Coded, concealed, forms};

/// The maximum number of causes. A longer chain loses causes in the middle, never the root.
const CAUSES_MAX: usize = 128;
/// How many sources of an error are followed. They may form a cycle.
const SOURCES_MAX: usize = 65_536;

/// The text and the causes of an error that cannot be encoded.
///
/// A distributed method or a constructor may return any error that implements `Display`:
///
/// | the method's error | `CallError::Actor` holds |
/// |---|---|
/// | a type with `Serialize` and `Deserialize` | the same value |
/// | `io::Error` | an `io::Error` with the same kind, text and causes, but without the code of the operating system |
/// | `anyhow::Error`, `eyre::Report`, `Box<dyn Error + Send + Sync>` | the same type, with a `TextError` inside |
/// | any other | a `TextError` |
///
/// The error is converted even if the caller is on the same node, so a downcast already fails in your tests. The error of a
/// method under `#[local]` always arrives as it is.
///
/// The [`source`](Error::source)s of a `TextError` have the texts of the original's. `{:#}` prints all of them on one line. Of
/// more than 128 causes, it keeps the first ones and the root.
///
/// Guests and the clients of a gateway get only the outermost text, up to the first address such as `postgres://..`. The server
/// logs the whole error of such a call, at most once a minute for each method.
///
/// A `TextError` keeps the [code](Coded) of the method's error. That is `Internal`, unless the error implements `Coded`.
#[derive(Clone, Eq, Serialize, Deserialize)]
#[serde(from = "Flat", into = "Flat")]
pub struct TextError {
    text: String,
    /// The text for strangers, if `text` quotes the causes of a nested call's error, or the words of a store.
    brief: Option<Box<str>>,
    io_kind: Option<ErrorKind>,
    code: Code,
    source: Option<Box<TextError>>,
}

impl TextError {
    /// Creates an error with this text, and no causes.
    pub fn new(text: impl fmt::Display) -> Self {
        Self::linked(text.to_string(), Vec::new(), None).with_brief_of(&text)
    }

    /// Copies the text of an error, and of each of its sources.
    #[must_use]
    pub fn of(error: &(dyn Error + 'static)) -> Self {
        let chain = || std::iter::successors(Some(error), |&error| error.source()).take(SOURCES_MAX);
        let io_kind = chain().find_map(|error| match error.downcast_ref::<Self>() {
            Some(error) => error.io_kind,
            None => error.downcast_ref().map(io::Error::kind),
        });
        // Kinds that programs cannot name are `Other` on every node.
        let io_kind = io_kind.map(|kind| if IO_KINDS.contains(&kind) { kind } else { ErrorKind::Other });
        Self::linked(error.to_string(), chain().skip(1).map(ToString::to_string).collect(), io_kind)
            .with_brief_of(&error)
    }

    /// Returns the kind of the original error if it was an `io::Error`, or else of the first such error among its causes.
    #[must_use]
    pub fn io_kind(&self) -> Option<ErrorKind> {
        self.io_kind
    }

    #[doc(hidden)]
    #[must_use]
    pub fn with_code(self, code: Code) -> Self {
        Self { code, ..self }
    }

    fn with_brief_of(self, error: &dyn fmt::Display) -> Self {
        let brief = concealed::brief(error);
        Self { brief: (brief != self.text).then(|| brief.into()), ..self }
    }

    fn brief(&self) -> &str {
        self.brief.as_deref().unwrap_or(&self.text)
    }

    /// Builds the chain of sources from the texts of the causes, of which the last is the root.
    fn linked(text: String, mut causes: Vec<String>, io_kind: Option<ErrorKind>) -> Self {
        if causes.len() > CAUSES_MAX {
            causes.drain(CAUSES_MAX - 1..causes.len() - 1);
        }
        let code = Code::Internal;
        let link = |source, text| Some(Box::new(Self { text, brief: None, io_kind: None, code, source }));
        Self { text, brief: None, io_kind, code, source: causes.into_iter().rev().fold(None, link) }
    }

    fn causes(&self) -> impl Iterator<Item = &str> {
        std::iter::successors(self.source.as_deref(), |cause| cause.source.as_deref()).map(|cause| &*cause.text)
    }
}

impl PartialEq for TextError {
    fn eq(&self, other: &Self) -> bool {
        // `brief` is only another form of the text.
        (&self.text, self.io_kind, self.code, &self.source) == (&other.text, other.io_kind, other.code, &other.source)
    }
}

impl fmt::Display for TextError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if concealed::is_brief() {
            return f.write_str(self.brief());
        }
        f.write_str(&self.text)?;
        if f.alternate() {
            for cause in self.causes() {
                write!(f, ": {cause}")?;
            }
        }
        Ok(())
    }
}

impl fmt::Debug for TextError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("TextError").field(&format!("{self:#}")).finish()
    }
}

impl Error for TextError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        self.source.as_deref().map(|source| source as _)
    }
}

impl Coded for TextError {
    fn code(&self) -> Code {
        self.code
    }
}

/// Keeps the [kind](TextError::io_kind).
impl From<TextError> for io::Error {
    fn from(error: TextError) -> Self {
        Self::new(error.io_kind.unwrap_or(ErrorKind::Other), error)
    }
}

/// The encoded form, whose depth does not depend on the number of causes.
#[derive(Serialize, Deserialize)]
#[serde(rename = "TextError")]
struct Flat {
    text: String,
    causes: Vec<String>,
    /// The name of the variant.
    io_kind: Option<String>,
}

impl From<TextError> for Flat {
    fn from(error: TextError) -> Self {
        let io_kind = error.io_kind.map(|kind| format!("{kind:?}"));
        let (text, mut causes) = if concealed::is_concealed() {
            let text = concealed::outermost(error.brief()).into_owned();
            if error.source.is_some() || text != error.text {
                concealed::note_shortened(format!("{error:#}"));
            }
            (text, Vec::new())
        } else {
            let mut causes = error.causes().map(Into::into).collect();
            forms::push_brief(error.brief.as_deref(), &error.text, &mut causes);
            (error.text, causes)
        };
        forms::push_code(error.code, &mut causes);
        Self { text, causes, io_kind }
    }
}

impl From<Flat> for TextError {
    fn from(Flat { text, mut causes, io_kind }: Flat) -> Self {
        let code = forms::pop_code(&mut causes);
        let brief = forms::pop_brief(&mut causes);
        let named = |name: String| IO_KINDS.iter().copied().find(|kind| format!("{kind:?}") == name);
        let io_kind = io_kind.map(|name| named(name).unwrap_or(ErrorKind::Other));
        Self { brief, code, ..Self::linked(text, causes, io_kind) }
    }
}

/// The kinds that stable Rust can name.
const IO_KINDS: &[ErrorKind] = &[
    ErrorKind::NotFound,
    ErrorKind::PermissionDenied,
    ErrorKind::ConnectionRefused,
    ErrorKind::ConnectionReset,
    ErrorKind::HostUnreachable,
    ErrorKind::NetworkUnreachable,
    ErrorKind::ConnectionAborted,
    ErrorKind::NotConnected,
    ErrorKind::AddrInUse,
    ErrorKind::AddrNotAvailable,
    ErrorKind::NetworkDown,
    ErrorKind::BrokenPipe,
    ErrorKind::AlreadyExists,
    ErrorKind::WouldBlock,
    ErrorKind::NotADirectory,
    ErrorKind::IsADirectory,
    ErrorKind::DirectoryNotEmpty,
    ErrorKind::ReadOnlyFilesystem,
    ErrorKind::StaleNetworkFileHandle,
    ErrorKind::InvalidInput,
    ErrorKind::InvalidData,
    ErrorKind::TimedOut,
    ErrorKind::WriteZero,
    ErrorKind::StorageFull,
    ErrorKind::NotSeekable,
    ErrorKind::QuotaExceeded,
    ErrorKind::FileTooLarge,
    ErrorKind::ResourceBusy,
    ErrorKind::ExecutableFileBusy,
    ErrorKind::Deadlock,
    ErrorKind::CrossesDevices,
    ErrorKind::TooManyLinks,
    ErrorKind::InvalidFilename,
    ErrorKind::ArgumentListTooLong,
    ErrorKind::Interrupted,
    ErrorKind::Unsupported,
    ErrorKind::UnexpectedEof,
    ErrorKind::OutOfMemory,
    ErrorKind::Other,
];
