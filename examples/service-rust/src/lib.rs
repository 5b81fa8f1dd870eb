//! A service with one command, `kvctl service key-count total`, written against the C ABI.
//! A panic cannot cross the boundary and would end the node, so nothing here may panic.

mod abi;

use abi::*;
use std::ffi::c_void;
use std::mem::size_of;
use std::sync::mpsc::{channel, Sender};

enum Message {
    Count(u64),
    Done(i32, Option<Box<Error>>),
}

unsafe extern "C" fn on_count(sender: *mut c_void, count: *const KeyCount) {
    let _ = (*sender.cast::<Sender<Message>>()).send(Message::Count((*count).keys));
}

/// The store calls this last, possibly on another thread, so it owns the sender.
unsafe extern "C" fn on_done(sender: *mut c_void, code: i32, error: *const Error) {
    let sender = Box::from_raw(sender.cast::<Sender<Message>>());
    let _ = sender.send(Message::Done(
        code,
        error.as_ref().map(|borrowed| Box::new(*borrowed)),
    ));
}

unsafe fn count_keys(store: &Store, session: u64, error: *mut Error) -> Result<u64, i32> {
    let call = Call {
        size: size_of::<Call>() as u32,
        space_level_and_flags: [0; 3],
        session,
        deadline_token_and_snapshot: [0; 3],
        request_id: Bytes::EMPTY,
        trace: Bytes::EMPTY,
    };
    let everything = Range {
        size: size_of::<Range>() as u32,
        flags: RANGE_TO_END,
        start: Bytes::EMPTY,
        end: Bytes::EMPTY,
    };
    let (sender, receiver) = channel::<Message>();
    let sender = Box::into_raw(Box::new(sender)).cast();
    let (sink, done): (KeyCountSink, Done) =
        (Callback(on_count, sender), Callback(on_done, sender));
    let code = (store.estimate_keys)(store.this, &call, &everything, sink, done, error);
    if code != PENDING {
        on_done(sender, code, error);
    }
    let mut keys = 0;
    for message in receiver {
        match message {
            Message::Count(count) => keys = count,
            Message::Done(OK, _) => {}
            Message::Done(code, cause) => {
                *error = cause.map_or(*error, |cause| *cause);
                return Err(code);
            }
        }
    }
    Ok(keys)
}

unsafe extern "C" fn run(
    this: *mut c_void,
    _command: Bytes,
    _arguments: *const c_void,
    answer: BytesSink,
    error: *mut Error,
) -> i32 {
    let store = &*this.cast::<Store>();
    let info = SessionInfo {
        size: size_of::<SessionInfo>() as u32,
        reserved: 0,
        transport: Bytes::of("key-count"),
        peer: Bytes::EMPTY,
    };
    let mut session = 0;
    let opened = (store.session_open)(store.this, &info, &mut session, error);
    if opened != OK {
        return opened;
    }
    let keys = count_keys(store, session, error);
    (store.session_close)(store.this, session);
    match keys {
        Ok(keys) => (answer.0)(answer.1, Bytes::of(&format!("{{\"keys\":{keys}}}"))),
        Err(code) => code,
    }
}

/// The store's table is the only state. Put other state in a `Box`, and free it in `destroy`.
unsafe extern "C" fn create(
    host: *const Host,
    _options: *const c_void,
    this: *mut *mut c_void,
    error: *mut Error,
) -> i32 {
    let store = ((*host).service)(
        (*host).this,
        concat!("kvhost.store/1", "\0").as_ptr().cast(),
    );
    if store.is_null() || (*store.cast::<u32>() as usize) < size_of::<Store>() {
        return (*error).set(NOT_SUPPORTED, "the host has no store that can count keys");
    }
    *this = store.cast_mut();
    OK
}

unsafe extern "C" fn destroy(_this: *mut c_void) {}

static PLUGIN: Plugin = Plugin {
    size: size_of::<Plugin>() as u32,
    abi_major: 1,
    abi_minor_required: 1,
    reserved: 0,
    id: Bytes::of("org.example.key-count"),
    name: Bytes::of("key-count"),
    version: Bytes::of("1.0.0"),
    vendor: Bytes::EMPTY,
    license: Bytes::of("MIT"),
    components: &Component {
        size: size_of::<Component>() as u32,
        flags: 0,
        kind: Bytes::of("kvhost.service/1"),
        name: Bytes::of("key-count"),
        doc: Bytes::of("counts keys"),
        options: [0; 3],
        table: &Service {
            size: size_of::<Service>() as u32,
            reserved: 0,
            commands: &Command {
                size: size_of::<Command>() as u32,
                reserved: 0,
                name: Bytes::of("total"),
                help: Bytes::of("show the number of keys"),
                arguments: [0; 3],
            },
            command_count: 1,
            command_stride: size_of::<Command>() as u64,
            run,
        },
        create,
        destroy,
    },
    component_count: 1,
    component_stride: size_of::<Component>() as u64,
};

/// The host reads this section before it runs any code.
#[used]
#[link_section = ".kvhost.manifest"]
static MANIFEST: [u8; 101] = *b"kvhost-plugin 1\n\
    id=org.example.key-count\n\
    version=1.0.0\n\
    abi=1.1\n\
    component=kvhost.service/1 key-count\n\0";

#[no_mangle]
pub extern "C" fn kvhost_plugin_v1() -> &'static Plugin {
    // Without a reference, the linker may drop the section.
    // SAFETY: the pointer comes from a reference.
    unsafe { std::ptr::read_volatile(&MANIFEST[0]) };
    &PLUGIN
}
