impl Directory {
    async fn resolve(&self, ctx: &Context<Self>, name: String) -> Option<Entry> {
        None
    }
    fn insert(&mut self, name: String, entry: Entry) {}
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
/// The distributed methods of `Directory`, which are called through its references.
pub struct DirectoryMethods(::distributed_actor::__macro::Target<Directory>);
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
        let _ = ::distributed_actor::__macro::assert_state::<Directory>();
        true
    };
    const _: [(); __IS_SOUND as ::core::primitive::usize] = [()];
    type __Checked = ::distributed_actor::__macro::Checked<Directory, __IS_SOUND>;
    #[automatically_derived]
    impl ::distributed_actor::__macro::NumberedOwnImpl<0usize> for Directory {}
    #[automatically_derived]
    impl Directory {
        pub(crate) const __OWN_IMPL: ::distributed_actor::__macro::OwnImplInfo = ::distributed_actor::__macro::OwnImplInfo {
            actor: "Directory",
            module: ::core::module_path!(),
            prefix: ::core::concat!(::core::module_path!(), "::Directory"),
            length: 2usize,
            completes: ::core::option::Option::None,
        };
    }
    #[automatically_derived]
    impl ::distributed_actor::__macro::Callable for Directory {
        type System = ::distributed_actor::__macro::DefaultSystem;
        type Methods = DirectoryMethods;
        type Message = __Message;
        type Context = ::distributed_actor::__macro::Context<Directory>;
        const CALLED: &'static [&'static ::distributed_actor::__macro::MethodInfo] = const {
            &__JoinedTable::new(&[&__resolve_info, &__insert_info], __LaterImpls::CALLED)
        }
            .items();
    }
    #[automatically_derived]
    impl ::distributed_actor::__macro::Proxy<__Checked> for DirectoryMethods {
        fn new(target: ::distributed_actor::__macro::Target<Directory>) -> Self {
            Self(target)
        }
        fn target(&self) -> &::distributed_actor::__macro::Target<Directory> {
            &self.0
        }
    }
    #[doc(hidden)]
    #[automatically_derived]
    impl<__Next: ?::core::marker::Sized> ::core::ops::Deref for DirectoryMethods
    where
        for<'__any> ::distributed_actor::__macro::Slot<
            0usize,
        >: ::distributed_actor::__macro::Chain<Directory, Methods = __Next>,
    {
        type Target = __Next;
        #[inline]
        fn deref(&self) -> &__Next {
            <::distributed_actor::__macro::Slot<
                0usize,
            > as ::distributed_actor::__macro::Chain<Directory>>::methods(&self.0)
        }
    }
    impl DirectoryMethods {
        fn resolve(
            &self,
            name: String,
        ) -> ::distributed_actor::__macro::Call<'_, __resolve, Directory> {
            self.0.call::<__resolve>((name,))
        }
        fn insert(
            &self,
            name: String,
            entry: Entry,
        ) -> ::distributed_actor::__macro::Call<'_, __insert, Directory> {
            self.0.call::<__insert>((name, entry))
        }
    }
    #[doc(hidden)]
    enum __resolve {}
    static __resolve_info: ::distributed_actor::__macro::MethodInfo = ::distributed_actor::__macro::MethodInfo::new(::distributed_actor::__macro::MethodParts {
        name: ::core::concat!(
            ::core::concat!(::core::module_path!(), "::Directory"), "::resolve"
        ),
        module: ::core::module_path!(),
        actor: "Directory",
        method: "resolve",
        parameters: &[
            ::distributed_actor::__macro::Parameter {
                name: "name",
                ty: "String",
            },
        ],
        result: "Option<Entry>",
        error: ::core::option::Option::None,
        docs: "",
        signature: "(String) -> Option<Entry>",
        is_async: true,
        uses_context: true,
        completes: false,
        is_urgent: false,
        constructs: false,
        is_exclusive: false,
        of_protocol: false,
        position: 0usize,
    });
    ::distributed_actor::__macro::inventory::submit! {
        ::distributed_actor::__macro::Registered(& __resolve_info)
    }
    const __resolve_is_result: ::core::primitive::bool = {
        const __IS_RESULT: ::core::primitive::bool = {
            use ::distributed_actor::__macro::NotResult as _;
            <::distributed_actor::__macro::Probe<Option<Entry>>>::IS_RESULT
        };
        fn resolve<__T: ::core::marker::Send + 'static>()
        where
            ::distributed_actor::__macro::RequirementIn<
                ::distributed_actor::__macro::DefaultSystem,
            >: ::distributed_actor::__macro::Codec<__T>,
        {}
        let _ = resolve::<String>;
        let _ = resolve::<
            <::distributed_actor::__macro::ReplyOf<
                Option<Entry>,
                __IS_RESULT,
                __resolve_error_form,
            > as ::distributed_actor::__macro::Carried>::Value,
        >;
        let _ = resolve::<
            <::distributed_actor::__macro::ReplyOf<
                Option<Entry>,
                __IS_RESULT,
                __resolve_error_form,
            > as ::distributed_actor::__macro::Carried>::Error,
        >;
        let _ = ::distributed_actor::__macro::lend::<__Checked>;
        __IS_RESULT
    };
    type __Checked_resolve<__Type> = ::distributed_actor::__macro::Checked<
        __Type,
        { __resolve_is_result },
    >;
    const __resolve_error_form: ::core::primitive::u8 = ::distributed_actor::__macro::error_form!(
        ::distributed_actor::__macro::RequirementIn <
        ::distributed_actor::__macro::DefaultSystem >, Option < Entry >, true
    );
    #[automatically_derived]
    impl ::distributed_actor::__macro::Method<Directory> for __resolve
    where
        Directory: ::distributed_actor::__macro::AssumedSend,
    {
        type Args = __Checked_resolve<(String,)>;
        type Reply = ::distributed_actor::__macro::ReplyOf<
            Option<Entry>,
            { __resolve_is_result },
            { __resolve_error_form },
        >;
        const INFO: &'static ::distributed_actor::__macro::MethodInfo = &__resolve_info;
        const CAN_WAIT: ::core::primitive::bool = false;
        const INTERLEAVES: ::core::primitive::bool = true;
        fn lend() -> ::core::option::Option<
            ::distributed_actor::__macro::LendOf<Directory>,
        > {
            let __lend = ::distributed_actor::__macro::lend::<__Checked>;
            ::core::option::Option::Some(__lend())
        }
        fn invoke<'__call>(
            __actor: &'__call mut Directory,
            __context: &'__call ::distributed_actor::__macro::Context<Directory>,
            __arguments: Self::Args,
        ) -> impl ::core::future::Future<
            Output = ::distributed_actor::__macro::Returned<Self, Directory>,
        > + ::core::marker::Send + '__call {
            <Self as ::distributed_actor::__macro::Method<
                Directory,
            >>::invoke_shared(__actor, __context, __arguments)
        }
        fn invoke_shared<'__call>(
            __actor: &'__call Directory,
            __context: &'__call ::distributed_actor::__macro::Context<Directory>,
            __arguments: Self::Args,
        ) -> impl ::core::future::Future<
            Output = ::distributed_actor::__macro::Returned<Self, Directory>,
        > + ::core::marker::Send + '__call {
            let (__argument0,) = __arguments;
            async move {
                <Self::Reply as ::distributed_actor::__macro::Reply<
                    ::distributed_actor::__macro::RequirementOf<Directory>,
                >>::split(
                    <::distributed_actor::__macro::As<
                        Option<Entry>,
                        { __resolve_is_result },
                    > as ::distributed_actor::__macro::InForm<
                        { __resolve_error_form },
                    >>::returned(
                        <Directory>::resolve(
                                __actor,
                                <Context<
                                    Directory,
                                > as ::distributed_actor::__macro::ContextParameter<
                                    Directory,
                                >>::of(__context),
                                __argument0,
                            )
                            .await,
                    ),
                )
            }
        }
    }
    #[doc(hidden)]
    enum __insert {}
    static __insert_info: ::distributed_actor::__macro::MethodInfo = ::distributed_actor::__macro::MethodInfo::new(::distributed_actor::__macro::MethodParts {
        name: ::core::concat!(
            ::core::concat!(::core::module_path!(), "::Directory"), "::insert"
        ),
        module: ::core::module_path!(),
        actor: "Directory",
        method: "insert",
        parameters: &[
            ::distributed_actor::__macro::Parameter {
                name: "name",
                ty: "String",
            },
            ::distributed_actor::__macro::Parameter {
                name: "entry",
                ty: "Entry",
            },
        ],
        result: "()",
        error: ::core::option::Option::None,
        docs: "",
        signature: "(String, Entry) -> ()",
        is_async: false,
        uses_context: false,
        completes: false,
        is_urgent: false,
        constructs: false,
        is_exclusive: true,
        of_protocol: false,
        position: 1usize,
    });
    ::distributed_actor::__macro::inventory::submit! {
        ::distributed_actor::__macro::Registered(& __insert_info)
    }
    const __insert_is_result: ::core::primitive::bool = {
        const __IS_RESULT: ::core::primitive::bool = false;
        fn insert<__T: ::core::marker::Send + 'static>()
        where
            ::distributed_actor::__macro::RequirementIn<
                ::distributed_actor::__macro::DefaultSystem,
            >: ::distributed_actor::__macro::Codec<__T>,
        {}
        let _ = insert::<String>;
        let _ = insert::<Entry>;
        let _ = insert::<
            <::distributed_actor::__macro::ReplyOf<
                (),
                __IS_RESULT,
                __insert_error_form,
            > as ::distributed_actor::__macro::Carried>::Value,
        >;
        let _ = insert::<
            <::distributed_actor::__macro::ReplyOf<
                (),
                __IS_RESULT,
                __insert_error_form,
            > as ::distributed_actor::__macro::Carried>::Error,
        >;
        __IS_RESULT
    };
    type __Checked_insert<__Type> = ::distributed_actor::__macro::Checked<
        __Type,
        { __insert_is_result },
    >;
    const __insert_error_form: ::core::primitive::u8 = 0;
    #[automatically_derived]
    impl ::distributed_actor::__macro::Method<Directory> for __insert
    where
        Directory: ::distributed_actor::__macro::AssumedSend,
    {
        type Args = __Checked_insert<(String, Entry)>;
        type Reply = ::distributed_actor::__macro::ReplyOf<
            (),
            { __insert_is_result },
            { __insert_error_form },
        >;
        const INFO: &'static ::distributed_actor::__macro::MethodInfo = &__insert_info;
        fn invoke<'__call>(
            __actor: &'__call mut Directory,
            __context: &'__call ::distributed_actor::__macro::Context<Directory>,
            __arguments: Self::Args,
        ) -> impl ::core::future::Future<
            Output = ::distributed_actor::__macro::Returned<Self, Directory>,
        > + ::core::marker::Send + '__call {
            let (__argument0, __argument1) = __arguments;
            ::core::future::ready(
                <Self::Reply as ::distributed_actor::__macro::Reply<
                    ::distributed_actor::__macro::RequirementOf<Directory>,
                >>::split(<Directory>::insert(__actor, __argument0, __argument1)),
            )
        }
        #[inline]
        fn pack<__Sent>(
            __arguments: Self::Args,
            __send: impl ::core::ops::FnOnce(
                <Directory as ::distributed_actor::__macro::Callable>::Message,
            ) -> __Sent,
        ) -> ::core::result::Result<__Sent, Self::Args> {
            let __message: __Checked_insert<__Message> = __Message::__insert(
                ::distributed_actor::__macro::Packing::pack(__arguments),
            );
            ::core::result::Result::Ok(__send(__message))
        }
    }
    #[doc(hidden)]
    #[repr(usize)]
    pub enum __Message {
        __insert(
            ::distributed_actor::__macro::Packed<
                __Checked_insert<(String, Entry)>,
                {
                    ::distributed_actor::__macro::is_short::<
                        __Checked_insert<(String, Entry)>,
                    >()
                },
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
                __Message::__insert(__packed) => {
                    __open
                        .with::<
                            __insert,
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
        { 2usize + __LaterImpls::FROM },
    >;
    #[automatically_derived]
    impl ::distributed_actor::__macro::DistributedActor for Directory
    where
        Directory: ::distributed_actor::__macro::AssumedSend,
    {
        const METHODS: &'static [::distributed_actor::__macro::Entry<Self>] = const {
            &__JoinedTable::new(
                &[
                    ::distributed_actor::__macro::Entry::<__Checked>::of::<__resolve>(),
                    ::distributed_actor::__macro::Entry::<__Checked>::of::<__insert>(),
                ],
                __LaterImpls::METHODS,
            )
        }
            .items();
        const HAS_REENTRANT_PROTOCOL: ::core::primitive::bool = {
            use ::distributed_actor::__macro::NoParts as _;
            <::distributed_actor::__macro::Parts<Self, 0usize>>::IS_REENTRANT
        };
        const __NAME: ::core::option::Option<&'static ::core::primitive::str> = ::core::option::Option::Some(
            "Directory",
        );
    }
    #[automatically_derived]
    impl ::distributed_actor::__macro::Mark<::distributed_actor::__macro::OwnImpl>
    for Directory {}
    #[automatically_derived]
    impl ::distributed_actor::__macro::MethodList for Directory
    where
        Directory: ::distributed_actor::__macro::AssumedSend,
    {
        const FORWARDS: &'static [::distributed_actor::__macro::Forward<Self>] = const {
            &__JoinedTable::new(
                &[
                    ::distributed_actor::__macro::Forward::<
                        __Checked,
                    >::of::<__resolve>(),
                    ::distributed_actor::__macro::Forward::<__Checked>::of::<__insert>(),
                ],
                __LaterImpls::FORWARDS,
            )
        }
            .items();
    }
    const __hashes: &[::core::primitive::u64] = &[
        __resolve_info.hash(),
        __insert_info.hash(),
    ];
    const _: () = ::distributed_actor::__macro::assert_new_name(
        __hashes,
        __insert_info.position(),
    );
};
