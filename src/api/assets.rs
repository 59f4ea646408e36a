//! Web pages that are embedded in the binary, and their content security policy.
//!
//! The pages run no third-party code: they load nothing from other origins, and the policy forbids
//! inline scripts and creating markup from strings. Each page has a folder, and shared files are in
//! the folder `assets`.

use actix_web::http::header::{self, HeaderMap};
use actix_web::{HttpRequest, HttpResponse};

/// `require-trusted-types-for` makes browsers reject any conversion of a string into markup.
/// `data:` and `blob:` are for the images and the HTML of models and forms, which run no scripts.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; \
                      img-src 'self' data: blob:; connect-src 'self' blob:; base-uri 'none'; \
                      form-action 'none'; frame-ancestors 'none'; \
                      require-trusted-types-for 'script'; trusted-types 'none'";

/// An embedded file, served below `/page/`.
#[derive(Debug)]
pub struct File {
    /// Its path below `/page/`.
    pub name: &'static str,
    /// Its content.
    pub body: &'static str,
}

/// Embeds files from a folder next to the calling source file.
#[macro_export]
macro_rules! files {
    ($folder:literal: $($name:literal),+ $(,)?) => {
        &[$($crate::assets::File {
            name: $name,
            body: include_str!(concat!($folder, "/", $name)),
        }),+]
    };
}
pub use files;

const SHARED: &[File] = files!(
    "assets": "action.js", "dom.js", "format.js", "frame.js", "icon.svg", "input.js", "newest.js",
    "page.css", "token.js",
);

/// The files of a page. The first is its HTML document.
#[derive(Debug)]
pub struct Page(pub &'static [File]);

impl File {
    fn media_type(&self) -> &'static str {
        match self.name.rsplit_once('.') {
            Some((_, "html")) => "text/html; charset=utf-8",
            Some((_, "css")) => "text/css; charset=utf-8",
            Some((_, "svg")) => "image/svg+xml",
            _ => "text/javascript; charset=utf-8",
        }
    }
}

impl Page {
    /// Finds the file for a path. The document is also served at `/` if the client accepts HTML.
    pub fn find(&self, path: &str, headers: &HeaderMap) -> Option<&'static File> {
        if path == "/" {
            let accept = headers.get(header::ACCEPT)?.to_str().ok()?;
            return self.0.first().filter(|_| accept.contains("text/html"));
        }
        let name = path.strip_prefix("/page/")?;
        self.files().find(|file| file.name == name)
    }

    /// Its own files, and those that all pages share.
    pub fn files(&self) -> impl Iterator<Item = &'static File> {
        self.0.iter().chain(SHARED)
    }
}

/// Responds with a file, or with 304 if the browser's copy is current.
pub fn respond(file: &File, request: &HttpRequest) -> HttpResponse {
    let tag = format!("\"{:016x}\"", fnv1a(file.body.as_bytes()));
    let known = request.headers().get(header::IF_NONE_MATCH).and_then(|known| known.to_str().ok());
    let unchanged = known.is_some_and(|known| {
        known.split(',').any(|known| known.trim().trim_start_matches("W/") == tag)
    });
    let mut response = match unchanged {
        true => HttpResponse::NotModified(),
        false => HttpResponse::Ok(),
    };
    response
        .insert_header((header::ETAG, tag))
        // Cache, but always revalidate, so that an upgrade never shows stale files.
        .insert_header((header::CACHE_CONTROL, "no-cache"))
        .insert_header((header::VARY, "Accept"))
        .insert_header((header::X_CONTENT_TYPE_OPTIONS, "nosniff"))
        .insert_header((header::CONTENT_SECURITY_POLICY, POLICY));
    match unchanged {
        true => response.finish(),
        false => response.content_type(file.media_type()).body(file.body),
    }
}

/// A non-cryptographic hash for ETags.
const fn fnv1a(bytes: &[u8]) -> u64 {
    let mut hash = 0xcbf2_9ce4_8422_2325_u64;
    let mut at = 0;
    while at < bytes.len() {
        hash = (hash ^ bytes[at] as u64).wrapping_mul(0x0100_0000_01b3);
        at += 1;
    }
    hash
}
