//! Traits with which an actor system encodes arguments, decodes them, and receives results.

use crate::{Codec, MethodInfo, ParameterType, Schema, SystemError, catch_panic};

/// Records one invocation in a system's own format.
///
/// The methods are called in a fixed order: arguments from left to right, the error type if the
/// method has one, the return type, [`done`](Self::done). A system may encode at once, or wait until `done`.
pub trait InvocationEncoder: Send + 'static {
    /// The serialization requirement that arguments meet.
    type Requirement;
    /// The system's error.
    type Error;

    /// `true` for the encoder of a node, whose calls can return streams.
    #[doc(hidden)]
    const CARRIES_STREAMS: bool = false;

    /// Returns `true` if a stream is among the recorded arguments.
    #[doc(hidden)]
    fn __has_streams(&self) -> bool {
        false
    }

    /// Reserved, and never called: each listed type of a generic method is an ordinary method with a name of its own.
    ///
    /// It is not called for the parameters of a generic actor either. A system tells `Cell<u8>` from `Cell<u16>` by the
    /// types that the other methods of this trait receive, or by [`MethodTypes::structure`](crate::MethodTypes::structure).
    ///
    /// # Errors
    /// If the system supports no generic calls.
    fn record_generic_substitution<T: 'static>(&mut self) -> Result<(), Self::Error> {
        Ok(())
    }

    /// Records the next argument.
    ///
    /// # Errors
    /// When it cannot be encoded, return [`SystemError::Unencodable`]. The runtime fills in its `method`, unless the
    /// system has an error type of its own. Such a system learns the method in `make_invocation_encoder_for`.
    fn record_argument<T: 'static>(&mut self, value: &T) -> Result<(), Self::Error>
    where
        Self::Requirement: Codec<T>;

    /// Records the type of the method's own error.
    ///
    /// # Errors
    /// When the system refuses it.
    fn record_error_type<T: 'static>(&mut self) -> Result<(), Self::Error>
    where
        Self::Requirement: Codec<T>,
    {
        Ok(())
    }

    /// Records the type of the method's value.
    ///
    /// # Errors
    /// When the system refuses it.
    fn record_return_type<T: 'static>(&mut self) -> Result<(), Self::Error>
    where
        Self::Requirement: Codec<T>,
    {
        Ok(())
    }

    /// Completes the invocation. This is the place to add a checksum, a signature or a length.
    ///
    /// # Errors
    /// When the invocation as a whole cannot be sent.
    fn done(&mut self) -> Result<(), Self::Error>;
}

/// Reads one invocation, in the order in which it was recorded.
pub trait InvocationDecoder: Send + 'static {
    /// The serialization requirement that arguments meet.
    type Requirement;
    /// The system's error.
    type Error: std::fmt::Display;

    /// Returns the next argument, in its exact type.
    ///
    /// # Errors
    /// When there is none, or not one of this type.
    fn next_argument<T: 'static>(&mut self) -> Result<T, Self::Error>
    where
        Self::Requirement: Codec<T>;

    /// Checks that nothing is left after the last argument.
    ///
    /// # Errors
    /// When arguments, or bytes, are left.
    fn done(&mut self) -> Result<(), Self::Error> {
        Ok(())
    }

    /// Returns the error of a call of `method` whose arguments could not be decoded.
    ///
    /// The default is [`BadArguments`](SystemError::BadArguments). A system may return a more specific error.
    fn failure(&self, method: &'static MethodInfo, error: &Self::Error) -> SystemError {
        SystemError::BadArguments { method: method.name().into(), why: error.to_string().into() }
    }

    /// Returns a guard that lives as long as the arguments, such as a permit for the memory that they take.
    ///
    /// It is dropped when the method has returned, or together with the arguments of a call that does not run.
    fn into_permit(self) -> Option<Permit>
    where
        Self: Sized,
    {
        None
    }
}

/// A guard that is held until it is dropped: see [`InvocationDecoder::into_permit`].
pub type Permit = Box<dyn Send>;

/// Receives the result of one invocation.
///
/// Exactly one of its methods is called, unless the system shuts down and drops the handler. The caller must get a reply
/// in each case, also if the result cannot be encoded, or panics while it is. `encode_result` returns the error for both.
pub trait ResultHandler: Send + 'static {
    /// The serialization requirement that results meet.
    type Requirement;

    /// Handles the value that the method returned; `()` if it returns nothing.
    fn on_return<T: 'static>(self, value: &T)
    where
        Self::Requirement: Codec<T>;

    /// Handles the method's own error.
    fn on_throw<E: 'static>(self, error: &E)
    where
        Self::Requirement: Codec<E>;

    /// Handles a call that could not run, or not to its end. Send the error to the caller unchanged, as early as possible.
    fn on_failure(self, error: SystemError);

    /// Called on the method's thread just before the method begins. Later calls of the actor cannot overtake it any more.
    #[inline]
    fn on_begin() {}

    /// Returns `true` for a one-way message. If its actor has moved, it is forwarded instead of failing.
    ///
    /// An overloaded actor refuses calls that have waited too long. Unless this returns `true`, it takes a message that has a
    /// deadline for such a call.
    fn is_one_way(&self) -> bool {
        false
    }

    /// Handles a one-way message that was forwarded to another node.
    fn on_forwarded(self)
    where
        Self: Sized,
    {
    }

    /// Called before `on_failure` for a call that has waited, with whether its method has begun.
    #[doc(hidden)]
    fn __set_begun(&mut self, has_begun: bool) {
        let _ = has_begun;
    }
}

/// The arguments of a method, as a tuple.
pub trait Arguments<Q>: Send + Sized + 'static {
    /// Records the arguments from left to right.
    ///
    /// # Errors
    /// If an argument cannot be encoded.
    fn record<E: InvocationEncoder<Requirement = Q>>(&self, encoder: &mut E) -> Result<(), E::Error>;

    /// Decodes the arguments from left to right, and checks that nothing is left.
    ///
    /// # Errors
    /// If an argument cannot be decoded, or something is left.
    fn take<D: InvocationDecoder<Requirement = Q>>(decoder: &mut D) -> Result<Self, D::Error>;

    /// Returns the structure of each argument: see [`Codec::schema`].
    fn schemas(with_defaults: bool) -> Vec<Schema>;

    /// The type of each argument. It is empty if they have no codec.
    #[doc(hidden)]
    const __PARAMETERS: &'static [ParameterType] = &[];

    /// Returns the tuple itself, if this type wraps it.
    #[doc(hidden)]
    fn __tuple(&mut self) -> &mut dyn std::any::Any {
        self
    }
}

/// Decodes the arguments of `method`. The returned permit has to live as long as the arguments.
pub fn decode_arguments<Args: Arguments<D::Requirement>, D: InvocationDecoder>(
    method: &'static MethodInfo,
    decoder: D,
) -> Result<(Args, Option<Permit>), SystemError> {
    let mut args = None;
    let decoded = decode_with(method, decoder, &mut |decoder| {
        args = Some(Args::take(decoder)?);
        Ok(())
    });
    match (decoded, args) {
        (Ok(permit), Some(args)) => Ok((args, permit)),
        // Not reached: the closure sets `args` before it succeeds.
        (Ok(_), None) => Err(SystemError::Cancelled),
        (Err(error), _) => Err(error),
    }
}

/// Has `take` decode the arguments of `method`. The returned permit has to live as long as the arguments.
#[inline]
pub fn decode_with<D: InvocationDecoder>(
    method: &'static MethodInfo,
    mut decoder: D,
    take: &mut dyn FnMut(&mut D) -> Result<(), D::Error>,
) -> Result<Option<Permit>, SystemError> {
    // The user's `Deserialize` runs here, on the system's own task. If it panics, the caller has sent bad arguments.
    let decoded = catch_panic(|| take(&mut decoder).map_err(|error| decoder.failure(method, &error)));
    // The panic message stays on this node, as for any panic.
    let why = "a `Deserialize` impl panicked";
    decoded.map_err(|_| SystemError::BadArguments { method: method.name().into(), why: why.into() })??;
    Ok(decoder.into_permit())
}

macro_rules! arguments {
    ($($argument:ident)*) => {
        #[diagnostic::do_not_recommend]
        impl<Q, $($argument: Send + 'static),*> Arguments<Q> for ($($argument,)*)
        where
            $(Q: Codec<$argument>),*
        {
            #[allow(non_snake_case, unused_variables)]
            fn record<Encoder: InvocationEncoder<Requirement = Q>>(
                &self,
                encoder: &mut Encoder,
            ) -> Result<(), Encoder::Error> {
                let ($($argument,)*) = self;
                $(encoder.record_argument($argument)?;)*
                Ok(())
            }

            fn take<Decoder: InvocationDecoder<Requirement = Q>>(
                decoder: &mut Decoder,
            ) -> Result<Self, Decoder::Error> {
                // Without `?`, which would be compiled for each type.
                let arguments = ($(match decoder.next_argument::<$argument>() {
                    Ok(argument) => argument,
                    Err(error) => return Err(error),
                },)*);
                match decoder.done() {
                    Ok(()) => Ok(arguments),
                    Err(error) => Err(error),
                }
            }

            const __PARAMETERS: &'static [ParameterType] = &[$(<Q as Codec<$argument>>::__PARAMETER),*];

            #[allow(unused_variables)]
            fn schemas(with_defaults: bool) -> Vec<Schema> {
                vec![$(<Q as Codec<$argument>>::schema(with_defaults)),*]
            }
        }
    };
}

arguments!();
arguments!(A);
arguments!(A B);
arguments!(A B C);
arguments!(A B C D);
arguments!(A B C D E);
arguments!(A B C D E F);
arguments!(A B C D E F G);
arguments!(A B C D E F G H);
arguments!(A B C D E F G H I);
arguments!(A B C D E F G H I J);
arguments!(A B C D E F G H I J K);
arguments!(A B C D E F G H I J K L);
