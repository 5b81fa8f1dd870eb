//! The parts of the C headers in `kvhost/abi` that this plugin uses. A table only grows at its end,
//! so a declaration may stop at the last slot that it needs.

use std::ffi::{c_char, c_void};

pub const OK: i32 = 0;
pub const PENDING: i32 = -1;
pub const NOT_SUPPORTED: i32 = 8;
pub const RANGE_TO_END: u32 = 1;

/// A slot that this plugin neither calls nor fills.
pub type Unused = Option<unsafe extern "C" fn()>;

#[repr(C)]
#[derive(Clone, Copy)]
pub struct Bytes(*const u8, u64);

impl Bytes {
    pub const EMPTY: Self = Self::of("");

    /// The result borrows `text`.
    pub const fn of(text: &str) -> Self {
        Self(text.as_ptr(), text.len() as u64)
    }
}

#[repr(C)]
#[derive(Clone, Copy)]
pub struct Error {
    size: u32,
    code: i32,
    text_size: u32,
    reserved: u32,
    text: [u8; 1008],
}

impl Error {
    pub fn set(&mut self, code: i32, text: &str) -> i32 {
        let size = text.len().min(self.text.len());
        self.text[..size].copy_from_slice(&text.as_bytes()[..size]);
        self.text_size = size as u32;
        self.code = code;
        code
    }
}

/// A function and its first argument, as in `kvh_done` and the sinks.
#[repr(C)]
pub struct Callback<F>(pub F, pub *mut c_void);

pub type Done = Callback<unsafe extern "C" fn(*mut c_void, i32, *const Error)>;
pub type BytesSink = Callback<unsafe extern "C" fn(*mut c_void, Bytes) -> i32>;
pub type KeyCountSink = Callback<unsafe extern "C" fn(*mut c_void, *const KeyCount)>;

#[repr(C)]
pub struct Host {
    pub size: u32,
    pub versions: [u32; 3],
    pub this: *mut c_void,
    pub service: unsafe extern "C" fn(*mut c_void, *const c_char) -> *const c_void,
}

#[repr(C)]
pub struct SessionInfo {
    pub size: u32,
    pub reserved: u32,
    pub transport: Bytes,
    pub peer: Bytes,
}

#[repr(C)]
pub struct Call {
    pub size: u32,
    pub space_level_and_flags: [u32; 3],
    pub session: u64,
    pub deadline_token_and_snapshot: [u64; 3],
    pub request_id: Bytes,
    pub trace: Bytes,
}

#[repr(C)]
pub struct Range {
    pub size: u32,
    pub flags: u32,
    pub start: Bytes,
    pub end: Bytes,
}

#[repr(C)]
pub struct KeyCount {
    pub size: u32,
    pub is_exact: u32,
    pub keys: u64,
}

#[repr(C)]
pub struct Store {
    pub size: u32,
    pub reserved: u32,
    pub this: *mut c_void,
    pub session_open:
        unsafe extern "C" fn(*mut c_void, *const SessionInfo, *mut u64, *mut Error) -> i32,
    pub session_close: unsafe extern "C" fn(*mut c_void, u64),
    pub authenticate_to_cursor_version: [Unused; 22],
    pub estimate_keys: unsafe extern "C" fn(
        *mut c_void,
        *const Call,
        *const Range,
        KeyCountSink,
        Done,
        *mut Error,
    ) -> i32,
}

#[repr(C)]
pub struct Command {
    pub size: u32,
    pub reserved: u32,
    pub name: Bytes,
    pub help: Bytes,
    pub arguments: [u64; 3],
}

#[repr(C)]
pub struct Service {
    pub size: u32,
    pub reserved: u32,
    pub commands: &'static Command,
    pub command_count: u64,
    pub command_stride: u64,
    pub run: unsafe extern "C" fn(*mut c_void, Bytes, *const c_void, BytesSink, *mut Error) -> i32,
}

#[repr(C)]
pub struct Component {
    pub size: u32,
    pub flags: u32,
    pub kind: Bytes,
    pub name: Bytes,
    pub doc: Bytes,
    pub options: [u64; 3],
    pub table: &'static Service,
    pub create:
        unsafe extern "C" fn(*const Host, *const c_void, *mut *mut c_void, *mut Error) -> i32,
    pub destroy: unsafe extern "C" fn(*mut c_void),
}

#[repr(C)]
pub struct Plugin {
    pub size: u32,
    pub abi_major: u32,
    pub abi_minor_required: u32,
    pub reserved: u32,
    pub id: Bytes,
    pub name: Bytes,
    pub version: Bytes,
    pub vendor: Bytes,
    pub license: Bytes,
    pub components: &'static Component,
    pub component_count: u64,
    pub component_stride: u64,
}

// The descriptor points only to constants.
unsafe impl Sync for Plugin {}
