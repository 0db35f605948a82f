impl Worker {
    /// Works under this name.
    pub fn create(name: String, peers: Vec<ActorRef<Self>>) -> Self {
        panic!()
    }
    #[cfg(feature = "files")]
    async fn load(ctx: &Context<Self>, file: u64) -> Loaded<Self> {
        panic!()
    }
    fn work(&self) {}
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
/// The distributed methods of `Worker`, which are called through its references.
pub struct WorkerMethods(::distributed_actor::__macro::Target<Worker>);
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
        let _ = ::distributed_actor::__macro::assert_state::<Worker>();
        true
    };
    const _: [(); __IS_SOUND as ::core::primitive::usize] = [()];
    type __Checked = ::distributed_actor::__macro::Checked<Worker, __IS_SOUND>;
    #[automatically_derived]
    impl ::distributed_actor::__macro::NumberedOwnImpl<0usize> for Worker {}
    #[automatically_derived]
    impl Worker {
        pub(crate) const __OWN_IMPL: ::distributed_actor::__macro::OwnImplInfo = ::distributed_actor::__macro::OwnImplInfo {
            actor: "Worker",
            module: ::core::module_path!(),
            prefix: ::core::concat!(::core::module_path!(), "::Worker"),
            length: 1usize,
            completes: ::core::option::Option::None,
        };
    }
    #[automatically_derived]
    impl ::distributed_actor::__macro::Callable for Worker {
        type System = ::distributed_actor::__macro::DefaultSystem;
        type Methods = WorkerMethods;
        type Message = __Message;
        type Context = ::distributed_actor::__macro::Context<Worker>;
        const CALLED: &'static [&'static ::distributed_actor::__macro::MethodInfo] = const {
            &__JoinedTable::new(&[&__work_info], __LaterImpls::CALLED)
        }
            .items();
    }
    #[automatically_derived]
    impl ::distributed_actor::__macro::Proxy<__Checked> for WorkerMethods {
        fn new(target: ::distributed_actor::__macro::Target<Worker>) -> Self {
            Self(target)
        }
        fn target(&self) -> &::distributed_actor::__macro::Target<Worker> {
            &self.0
        }
    }
    #[doc(hidden)]
    #[automatically_derived]
    impl<__Next: ?::core::marker::Sized> ::core::ops::Deref for WorkerMethods
    where
        for<'__any> ::distributed_actor::__macro::Slot<
            0usize,
        >: ::distributed_actor::__macro::Chain<Worker, Methods = __Next>,
    {
        type Target = __Next;
        #[inline]
        fn deref(&self) -> &__Next {
            <::distributed_actor::__macro::Slot<
                0usize,
            > as ::distributed_actor::__macro::Chain<Worker>>::methods(&self.0)
        }
    }
    impl WorkerMethods {
        fn work(&self) -> ::distributed_actor::__macro::Call<'_, __work, Worker> {
            self.0.call::<__work>(())
        }
    }
    #[doc(hidden)]
    enum __work {}
    static __work_info: ::distributed_actor::__macro::MethodInfo = ::distributed_actor::__macro::MethodInfo::new(::distributed_actor::__macro::MethodParts {
        name: ::core::concat!(
            ::core::concat!(::core::module_path!(), "::Worker"), "::work"
        ),
        module: ::core::module_path!(),
        actor: "Worker",
        method: "work",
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
        ::distributed_actor::__macro::Registered(& __work_info)
    }
    const __work_is_result: ::core::primitive::bool = {
        const __IS_RESULT: ::core::primitive::bool = false;
        fn work<__T: ::core::marker::Send + 'static>()
        where
            ::distributed_actor::__macro::RequirementIn<
                ::distributed_actor::__macro::DefaultSystem,
            >: ::distributed_actor::__macro::Codec<__T>,
        {}
        let _ = work::<
            <::distributed_actor::__macro::ReplyOf<
                (),
                __IS_RESULT,
                __work_error_form,
            > as ::distributed_actor::__macro::Carried>::Value,
        >;
        let _ = work::<
            <::distributed_actor::__macro::ReplyOf<
                (),
                __IS_RESULT,
                __work_error_form,
            > as ::distributed_actor::__macro::Carried>::Error,
        >;
        __IS_RESULT
    };
    type __Checked_work<__Type> = ::distributed_actor::__macro::Checked<
        __Type,
        { __work_is_result },
    >;
    const __work_error_form: ::core::primitive::u8 = 0;
    #[automatically_derived]
    impl ::distributed_actor::__macro::Method<Worker> for __work
    where
        Worker: ::distributed_actor::__macro::AssumedSend,
    {
        type Args = __Checked_work<()>;
        type Reply = ::distributed_actor::__macro::ReplyOf<
            (),
            { __work_is_result },
            { __work_error_form },
        >;
        const INFO: &'static ::distributed_actor::__macro::MethodInfo = &__work_info;
        fn invoke<'__call>(
            __actor: &'__call mut Worker,
            __context: &'__call ::distributed_actor::__macro::Context<Worker>,
            __arguments: Self::Args,
        ) -> impl ::core::future::Future<
            Output = ::distributed_actor::__macro::Returned<Self, Worker>,
        > + ::core::marker::Send + '__call {
            let () = __arguments;
            ::core::future::ready(
                <Self::Reply as ::distributed_actor::__macro::Reply<
                    ::distributed_actor::__macro::RequirementOf<Worker>,
                >>::split(<Worker>::work(__actor)),
            )
        }
        #[inline]
        fn pack<__Sent>(
            __arguments: Self::Args,
            __send: impl ::core::ops::FnOnce(
                <Worker as ::distributed_actor::__macro::Callable>::Message,
            ) -> __Sent,
        ) -> ::core::result::Result<__Sent, Self::Args> {
            let __message: __Checked_work<__Message> = __Message::__work(
                ::distributed_actor::__macro::Packing::pack(__arguments),
            );
            ::core::result::Result::Ok(__send(__message))
        }
    }
    #[doc(hidden)]
    #[repr(usize)]
    pub enum __Message {
        __work(
            ::distributed_actor::__macro::Packed<
                __Checked_work<()>,
                { ::distributed_actor::__macro::is_short::<__Checked_work<()>>() },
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
                __Message::__work(__packed) => {
                    __open
                        .with::<
                            __work,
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
    impl ::distributed_actor::__macro::DistributedActor for Worker
    where
        Worker: ::distributed_actor::__macro::AssumedSend,
    {
        const METHODS: &'static [::distributed_actor::__macro::Entry<Self>] = const {
            &__JoinedTable::new(
                &[::distributed_actor::__macro::Entry::<__Checked>::of::<__work>()],
                __LaterImpls::METHODS,
            )
        }
            .items();
        const HAS_REENTRANT_PROTOCOL: ::core::primitive::bool = {
            use ::distributed_actor::__macro::NoParts as _;
            <::distributed_actor::__macro::Parts<Self, 0usize>>::IS_REENTRANT
        };
        const __NAME: ::core::option::Option<&'static ::core::primitive::str> = ::core::option::Option::Some(
            "Worker",
        );
    }
    #[automatically_derived]
    impl ::distributed_actor::__macro::Mark<::distributed_actor::__macro::OwnImpl>
    for Worker {}
    #[automatically_derived]
    impl ::distributed_actor::__macro::MethodList for Worker
    where
        Worker: ::distributed_actor::__macro::AssumedSend,
    {
        const FORWARDS: &'static [::distributed_actor::__macro::Forward<Self>] = const {
            &__JoinedTable::new(
                &[::distributed_actor::__macro::Forward::<__Checked>::of::<__work>()],
                __LaterImpls::FORWARDS,
            )
        }
            .items();
    }
    #[doc(hidden)]
    pub enum __create {}
    static __create_info: ::distributed_actor::__macro::MethodInfo = ::distributed_actor::__macro::MethodInfo::new(::distributed_actor::__macro::MethodParts {
        name: ::core::concat!(
            ::core::concat!(::core::module_path!(), "::Worker"), "::create"
        ),
        module: ::core::module_path!(),
        actor: "Worker",
        method: "create",
        parameters: &[
            ::distributed_actor::__macro::Parameter {
                name: "name",
                ty: "String",
            },
            ::distributed_actor::__macro::Parameter {
                name: "peers",
                ty: "Vec<ActorRef<Self>>",
            },
        ],
        result: "Self",
        error: ::core::option::Option::None,
        docs: "Works under this name.",
        signature: "(String, Vec<ActorRef<Self>>) -> Self",
        is_async: false,
        uses_context: false,
        completes: false,
        is_urgent: false,
        constructs: true,
        is_exclusive: false,
        of_protocol: false,
        position: 0,
    });
    ::distributed_actor::__macro::inventory::submit! {
        ::distributed_actor::__macro::Registered(& __create_info)
    }
    const __create_is_result: ::core::primitive::bool = {
        const __IS_RESULT: ::core::primitive::bool = {
            use ::distributed_actor::__macro::NotResult as _;
            <::distributed_actor::__macro::Probe<Worker>>::IS_RESULT
        };
        fn create<__T: ::core::marker::Send + 'static>()
        where
            ::distributed_actor::__macro::RequirementIn<
                ::distributed_actor::__macro::DefaultSystem,
            >: ::distributed_actor::__macro::Codec<__T>,
        {}
        let _ = create::<String>;
        let _ = create::<Vec<ActorRef<Worker>>>;
        let _ = create::<
            <::distributed_actor::__macro::ReplyOf<
                Worker,
                __IS_RESULT,
                __create_error_form,
            > as ::distributed_actor::__macro::Constructed<Worker>>::Sent,
        >;
        __IS_RESULT
    };
    type __Checked_create<__Type> = ::distributed_actor::__macro::Checked<
        __Type,
        { __create_is_result },
    >;
    const __create_error_form: ::core::primitive::u8 = ::distributed_actor::__macro::error_form!(
        ::distributed_actor::__macro::RequirementIn <
        ::distributed_actor::__macro::DefaultSystem >, Worker, true
    );
    #[automatically_derived]
    impl ::distributed_actor::__macro::Constructor<Worker> for __create {
        type Args = __Checked_create<(String, Vec<ActorRef<Worker>>)>;
        type Error = <::distributed_actor::__macro::ReplyOf<
            Worker,
            { __create_is_result },
            { __create_error_form },
        > as ::distributed_actor::__macro::Constructed<Worker>>::Error;
        type Answer = <::distributed_actor::__macro::ReplyOf<
            Worker,
            { __create_is_result },
            { __create_error_form },
        > as ::distributed_actor::__macro::Constructed<Worker>>::Answer;
        const INFO: &'static ::distributed_actor::__macro::MethodInfo = &__create_info;
        fn construct<'__call>(
            __context: &'__call ::distributed_actor::__macro::Context<Worker>,
            __arguments: Self::Args,
        ) -> impl ::core::future::Future<
            Output = ::core::result::Result<Worker, Self::Error>,
        > + ::core::marker::Send + '__call {
            let (__argument0, __argument1) = __arguments;
            ::core::future::ready(
                <::distributed_actor::__macro::ReplyOf<
                    Worker,
                    { __create_is_result },
                    { __create_error_form },
                > as ::distributed_actor::__macro::Constructed<
                    Worker,
                >>::split(
                    <::distributed_actor::__macro::As<
                        Worker,
                        { __create_is_result },
                    > as ::distributed_actor::__macro::InForm<
                        { __create_error_form },
                    >>::returned(<Worker>::create(__argument0, __argument1)),
                ),
            )
        }
    }
    static __create_entry: ::distributed_actor::__macro::ConstructorEntry<
        <Worker as ::distributed_actor::__macro::Callable>::System,
    > = ::distributed_actor::__macro::ConstructorEntry::of::<Worker, __create>();
    ::distributed_actor::__macro::inventory::submit! {
        ::distributed_actor::__macro::RegisteredConstructor(& __create_entry)
    }
    impl Worker {
        #[cfg_attr(not(doctest), doc = " Works under this name.")]
        pub fn spawn_create(
            name: String,
            peers: Vec<ActorRef<Worker>>,
        ) -> ::distributed_actor::__macro::Spawn<
            Worker,
            <__create as ::distributed_actor::__macro::Constructor<Worker>>::Error,
        > {
            ::distributed_actor::__macro::Spawn::of::<__create>((name, peers))
        }
    }
    #[doc(hidden)]
    #[cfg(feature = "files")]
    enum __load {}
    #[cfg(feature = "files")]
    static __load_info: ::distributed_actor::__macro::MethodInfo = ::distributed_actor::__macro::MethodInfo::new(::distributed_actor::__macro::MethodParts {
        name: "worker from a file",
        module: ::core::module_path!(),
        actor: "Worker",
        method: "load",
        parameters: &[
            ::distributed_actor::__macro::Parameter {
                name: "file",
                ty: "u64",
            },
        ],
        result: "Loaded<Self>",
        error: ::core::option::Option::None,
        docs: "",
        signature: "(u64) -> Loaded<Self>",
        is_async: true,
        uses_context: true,
        completes: false,
        is_urgent: false,
        constructs: true,
        is_exclusive: false,
        of_protocol: false,
        position: 0,
    });
    #[cfg(feature = "files")]
    ::distributed_actor::__macro::inventory::submit! {
        ::distributed_actor::__macro::Registered(& __load_info)
    }
    #[cfg(feature = "files")]
    const __load_is_result: ::core::primitive::bool = {
        const __IS_RESULT: ::core::primitive::bool = {
            use ::distributed_actor::__macro::NotResult as _;
            <::distributed_actor::__macro::Probe<Loaded<Worker>>>::IS_RESULT
        };
        fn load<__T: ::core::marker::Send + 'static>()
        where
            ::distributed_actor::__macro::RequirementIn<
                ::distributed_actor::__macro::DefaultSystem,
            >: ::distributed_actor::__macro::Codec<__T>,
        {}
        let _ = load::<u64>;
        let _ = load::<
            <::distributed_actor::__macro::ReplyOf<
                Loaded<Worker>,
                __IS_RESULT,
                __load_error_form,
            > as ::distributed_actor::__macro::Constructed<Worker>>::Sent,
        >;
        __IS_RESULT
    };
    #[cfg(feature = "files")]
    type __Checked_load<__Type> = ::distributed_actor::__macro::Checked<
        __Type,
        { __load_is_result },
    >;
    #[cfg(feature = "files")]
    const __load_error_form: ::core::primitive::u8 = ::distributed_actor::__macro::error_form!(
        ::distributed_actor::__macro::RequirementIn <
        ::distributed_actor::__macro::DefaultSystem >, Loaded < Worker >, true
    );
    #[automatically_derived]
    #[cfg(feature = "files")]
    impl ::distributed_actor::__macro::Constructor<Worker> for __load {
        type Args = __Checked_load<(u64,)>;
        type Error = <::distributed_actor::__macro::ReplyOf<
            Loaded<Worker>,
            { __load_is_result },
            { __load_error_form },
        > as ::distributed_actor::__macro::Constructed<Worker>>::Error;
        type Answer = <::distributed_actor::__macro::ReplyOf<
            Loaded<Worker>,
            { __load_is_result },
            { __load_error_form },
        > as ::distributed_actor::__macro::Constructed<Worker>>::Answer;
        const INFO: &'static ::distributed_actor::__macro::MethodInfo = &__load_info;
        fn construct<'__call>(
            __context: &'__call ::distributed_actor::__macro::Context<Worker>,
            __arguments: Self::Args,
        ) -> impl ::core::future::Future<
            Output = ::core::result::Result<Worker, Self::Error>,
        > + ::core::marker::Send + '__call {
            let (__argument0,) = __arguments;
            async move {
                <::distributed_actor::__macro::ReplyOf<
                    Loaded<Worker>,
                    { __load_is_result },
                    { __load_error_form },
                > as ::distributed_actor::__macro::Constructed<
                    Worker,
                >>::split(
                    <::distributed_actor::__macro::As<
                        Loaded<Worker>,
                        { __load_is_result },
                    > as ::distributed_actor::__macro::InForm<
                        { __load_error_form },
                    >>::returned(
                        <Worker>::load(
                                <Context<
                                    Worker,
                                > as ::distributed_actor::__macro::ContextParameter<
                                    Worker,
                                >>::of(__context),
                                __argument0,
                            )
                            .await,
                    ),
                )
            }
        }
    }
    #[cfg(feature = "files")]
    static __load_entry: ::distributed_actor::__macro::ConstructorEntry<
        <Worker as ::distributed_actor::__macro::Callable>::System,
    > = ::distributed_actor::__macro::ConstructorEntry::of::<Worker, __load>();
    #[cfg(feature = "files")]
    ::distributed_actor::__macro::inventory::submit! {
        ::distributed_actor::__macro::RegisteredConstructor(& __load_entry)
    }
    #[cfg(feature = "files")]
    impl Worker {
        fn spawn_load(
            file: u64,
        ) -> ::distributed_actor::__macro::Spawn<
            Worker,
            <__load as ::distributed_actor::__macro::Constructor<Worker>>::Error,
        > {
            ::distributed_actor::__macro::Spawn::of::<__load>((file,))
        }
    }
};
