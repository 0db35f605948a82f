impl Faulty {
    fn borrowed(&self, ctx: &Context<Self>, name: &mut str) {}
    fn sound(&self) {}
}
#[allow(
    deprecated,
    missing_docs,
    missing_debug_implementations,
    nonstandard_style,
    unreachable_pub,
    unused,
    unused_qualifications,
    private_bounds,
    private_interfaces,
    unnameable_types,
    single_use_lifetimes,
    clippy::all,
    clippy::pedantic,
    clippy::nursery
)]
/// The distributed methods of `Faulty`, which are called through its references.
pub struct FaultyMethods(::distributed_actor::__macro::Target<Faulty>);
#[allow(
    deprecated,
    missing_docs,
    missing_debug_implementations,
    nonstandard_style,
    unreachable_pub,
    unused,
    unused_qualifications,
    private_bounds,
    private_interfaces,
    unnameable_types,
    single_use_lifetimes,
    clippy::all,
    clippy::pedantic,
    clippy::nursery
)]
const _: () = {
    const __IS_SOUND: ::core::primitive::bool = {
        let _ = ::distributed_actor::__macro::assert_state::<Faulty>();
        true
    };
    const _: [(); __IS_SOUND as ::core::primitive::usize] = [()];
    type __Checked = ::distributed_actor::__macro::Checked<Faulty, __IS_SOUND>;
    #[automatically_derived]
    impl ::distributed_actor::__macro::NumberedOwnImpl<0usize> for Faulty {}
    #[automatically_derived]
    impl Faulty {
        pub(crate) const __OWN_IMPL: ::distributed_actor::__macro::OwnImplInfo = ::distributed_actor::__macro::OwnImplInfo {
            actor: "Faulty",
            module: ::core::module_path!(),
            prefix: ::core::concat!(::core::module_path!(), "::Faulty"),
            length: 1usize,
            completes: ::core::option::Option::None,
        };
    }
    #[automatically_derived]
    impl ::distributed_actor::__macro::Callable for Faulty {
        type System = ::distributed_actor::__macro::DefaultSystem;
        type Methods = FaultyMethods;
        type Message = __Message;
        type Context = ::distributed_actor::__macro::Context<Faulty>;
        const CALLED: &'static [&'static ::distributed_actor::__macro::MethodInfo] = const {
            &__JoinedTable::new(&[&__sound_info], __LaterImpls::CALLED)
        }
            .items();
    }
    #[automatically_derived]
    impl ::distributed_actor::__macro::Proxy<__Checked> for FaultyMethods {
        fn new(target: ::distributed_actor::__macro::Target<Faulty>) -> Self {
            Self(target)
        }
        fn target(&self) -> &::distributed_actor::__macro::Target<Faulty> {
            &self.0
        }
    }
    #[doc(hidden)]
    #[automatically_derived]
    impl<__Next: ?::core::marker::Sized> ::core::ops::Deref for FaultyMethods
    where
        for<'__any> ::distributed_actor::__macro::Slot<
            0usize,
        >: ::distributed_actor::__macro::Chain<Faulty, Methods = __Next>,
    {
        type Target = __Next;
        #[inline]
        fn deref(&self) -> &__Next {
            <::distributed_actor::__macro::Slot<
                0usize,
            > as ::distributed_actor::__macro::Chain<Faulty>>::methods(&self.0)
        }
    }
    impl FaultyMethods {
        fn sound(&self) -> ::distributed_actor::__macro::Call<'_, __sound, Faulty> {
            self.0.call::<__sound>(())
        }
    }
    #[doc(hidden)]
    enum __sound {}
    static __sound_info: ::distributed_actor::__macro::MethodInfo = ::distributed_actor::__macro::MethodInfo::new(::distributed_actor::__macro::MethodParts {
        name: ::core::concat!(
            ::core::concat!(::core::module_path!(), "::Faulty"), "::sound"
        ),
        module: ::core::module_path!(),
        actor: "Faulty",
        method: "sound",
        parameters: &[],
        result: "()",
        error: ::core::option::Option::None,
        docs: "",
        signature: "() -> ()",
        is_async: false,
        uses_context: false,
        completes: false,
        is_urgent: false,
        constructs: false,
        is_exclusive: false,
        of_protocol: false,
        position: 0usize,
    });
    ::distributed_actor::__macro::inventory::submit! {
        ::distributed_actor::__macro::Registered(& __sound_info)
    }
    const __sound_is_result: ::core::primitive::bool = {
        const __IS_RESULT: ::core::primitive::bool = false;
        fn sound<__T: ::core::marker::Send + 'static>()
        where
            ::distributed_actor::__macro::RequirementIn<
                ::distributed_actor::__macro::DefaultSystem,
            >: ::distributed_actor::__macro::Codec<__T>,
        {}
        let _ = sound::<
            <::distributed_actor::__macro::ReplyOf<
                (),
                __IS_RESULT,
                __sound_error_form,
            > as ::distributed_actor::__macro::Carried>::Value,
        >;
        let _ = sound::<
            <::distributed_actor::__macro::ReplyOf<
                (),
                __IS_RESULT,
                __sound_error_form,
            > as ::distributed_actor::__macro::Carried>::Error,
        >;
        __IS_RESULT
    };
    type __Checked_sound<__Type> = ::distributed_actor::__macro::Checked<
        __Type,
        { __sound_is_result },
    >;
    const __sound_error_form: ::core::primitive::u8 = 0;
    #[automatically_derived]
    impl ::distributed_actor::__macro::Method<Faulty> for __sound
    where
        Faulty: ::distributed_actor::__macro::AssumedSend,
    {
        type Args = __Checked_sound<()>;
        type Reply = ::distributed_actor::__macro::ReplyOf<
            (),
            { __sound_is_result },
            { __sound_error_form },
        >;
        const INFO: &'static ::distributed_actor::__macro::MethodInfo = &__sound_info;
        fn invoke<'__call>(
            __actor: &'__call mut Faulty,
            __context: &'__call ::distributed_actor::__macro::Context<Faulty>,
            __arguments: Self::Args,
        ) -> impl ::core::future::Future<
            Output = ::distributed_actor::__macro::Returned<Self, Faulty>,
        > + ::core::marker::Send + '__call {
            let () = __arguments;
            ::core::future::ready(
                <Self::Reply as ::distributed_actor::__macro::Reply<
                    ::distributed_actor::__macro::RequirementOf<Faulty>,
                >>::split(<Faulty>::sound(__actor)),
            )
        }
        #[inline]
        fn pack<__Sent>(
            __arguments: Self::Args,
            __send: impl ::core::ops::FnOnce(
                <Faulty as ::distributed_actor::__macro::Callable>::Message,
            ) -> __Sent,
        ) -> ::core::result::Result<__Sent, Self::Args> {
            let __message: __Checked_sound<__Message> = __Message::__sound(
                ::distributed_actor::__macro::Packing::pack(__arguments),
            );
            ::core::result::Result::Ok(__send(__message))
        }
    }
    #[doc(hidden)]
    #[repr(usize)]
    pub enum __Message {
        __sound(
            ::distributed_actor::__macro::Packed<
                __Checked_sound<()>,
                { ::distributed_actor::__macro::is_short::<__Checked_sound<()>>() },
            >,
        ),
        __Impossible(::distributed_actor::__macro::Never),
    }
    #[automatically_derived]
    impl ::distributed_actor::__macro::Message<__Checked> for __Message {
        #[inline]
        fn open<__Open: ::distributed_actor::__macro::Open<__Checked>>(
            self,
            __open: __Open,
        ) -> __Open::Output {
            match self {
                __Message::__sound(__packed) => {
                    __open
                        .with::<
                            __sound,
                        >(::distributed_actor::__macro::Packing::unpack(__packed))
                }
                __Message::__Impossible(__never) => match __never {}
            }
        }
    }
    use ::distributed_actor::__macro::NoExtension as _;
    type __LaterImpls = ::distributed_actor::__macro::Extended<__Checked, 1>;
    type __JoinedTable<__Item> = ::distributed_actor::__macro::Joined<
        __Item,
        { 1usize + __LaterImpls::FROM },
    >;
    #[automatically_derived]
    impl ::distributed_actor::__macro::DistributedActor for Faulty
    where
        Faulty: ::distributed_actor::__macro::AssumedSend,
    {
        const METHODS: &'static [::distributed_actor::__macro::Entry<Self>] = const {
            &__JoinedTable::new(
                &[::distributed_actor::__macro::Entry::<__Checked>::of::<__sound>()],
                __LaterImpls::METHODS,
            )
        }
            .items();
        const HAS_REENTRANT_PROTOCOL: ::core::primitive::bool = {
            use ::distributed_actor::__macro::NoParts as _;
            <::distributed_actor::__macro::Parts<Self, 0usize>>::IS_REENTRANT
        };
        const __NAME: ::core::option::Option<&'static ::core::primitive::str> = ::core::option::Option::Some(
            "Faulty",
        );
    }
    #[automatically_derived]
    impl ::distributed_actor::__macro::Mark<::distributed_actor::__macro::OwnImpl>
    for Faulty {}
    #[automatically_derived]
    impl ::distributed_actor::__macro::MethodList for Faulty
    where
        Faulty: ::distributed_actor::__macro::AssumedSend,
    {
        const FORWARDS: &'static [::distributed_actor::__macro::Forward<Self>] = const {
            &__JoinedTable::new(
                &[::distributed_actor::__macro::Forward::<__Checked>::of::<__sound>()],
                __LaterImpls::FORWARDS,
            )
        }
            .items();
    }
};
::core::compile_error! {
    "unknown option `nickname`: `#[distributed_actor]` takes `system = Type`, `name = \"..\"`, `reentrant`, `complete`, `cancellable`, `extend` and `crate = path`"
}
::core::compile_error! {
    "the actor gets a copy, and cannot change the caller's value: write `String`, and return what has changed"
}
