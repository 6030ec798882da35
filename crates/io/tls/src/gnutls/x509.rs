//! Authentication of both ends by X.509 certificates [RTP-10].
#![allow(unsafe_code, reason = "GnuTLS is a C library")]

use std::ffi::{CString, c_int, c_uint};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::ptr::{null, null_mut};

use super::{CRD_CERTIFICATE, Code, Datum, Handle, SEC_PARAM_MEDIUM, Session, check, text};
use crate::{Certificates, Error, Role};

const FORMAT_DER: c_int = 0;
const FORMAT_PEM: c_int = 1;
const UNENCRYPTED_KEY: c_uint = 1;
const TYPE_X509: c_int = 1;
const REQUIRE_CERTIFICATE: c_int = 2;

impl Session {
    /// Loads the files, and requires the peer to present a certificate that the authority has
    /// signed. Returns when the local certificate expires, in seconds since 1970.
    pub(super) fn set_certificates(
        &mut self,
        role: Role,
        files: &Certificates,
    ) -> Result<Option<i64>, Error> {
        let library = self.library;
        let mut credentials = null_mut();
        // SAFETY: the function only fills in the handle.
        let allocated = unsafe { (library.certificate_allocate_credentials)(&raw mut credentials) };
        self.check_file(&files.certificate, allocated)?;
        self.credentials = Some((credentials, library.certificate_free_credentials));
        self.load(credentials, files)?;
        // SAFETY: the session is initialized, and the credentials outlive it. Like upstream, it
        // checks no host name, because one certificate may serve several nodes.
        let attached = unsafe {
            if role == Role::Server {
                (library.certificate_set_known_dh_params)(credentials, SEC_PARAM_MEDIUM);
                (library.certificate_server_set_request)(self.handle, REQUIRE_CERTIFICATE);
            }
            (library.session_set_verify_cert)(self.handle, null(), 0);
            (library.credentials_set)(self.handle, CRD_CERTIFICATE, credentials)
        };
        self.check_file(&files.certificate, attached)?;
        Ok(self.expiry(credentials))
    }

    fn load(&self, credentials: Handle, files: &Certificates) -> Result<(), Error> {
        let library = self.library;
        let (authority, certificate) = (c_path(&files.authority)?, c_path(&files.certificate)?);
        let key = c_path(&files.key)?;
        let revoked = files.revoked.as_deref().map(|file| Ok::<_, Error>((file, c_path(file)?)));
        // SAFETY: the credentials are allocated, and each path is a C string that is only read
        // during its call.
        unsafe {
            let add_trust = library.certificate_set_x509_trust_file;
            let count = add_trust(credentials, authority.as_ptr(), FORMAT_PEM);
            self.check_count(&files.authority, count, "certificate")?;
            if let Some((file, path)) = revoked.transpose()? {
                let add_list = library.certificate_set_x509_crl_file;
                let count = add_list(credentials, path.as_ptr(), FORMAT_PEM);
                self.check_count(file, count, "revocation list")?;
            }
            let result = (library.certificate_set_x509_key_file2)(
                credentials,
                certificate.as_ptr(),
                key.as_ptr(),
                FORMAT_PEM,
                null(),
                UNENCRYPTED_KEY,
            );
            check(result).map_err(|code| {
                let reason =
                    format!("with the key {}: {}", files.key.display(), self.describe(code));
                Error::Certificate { file: files.certificate.clone(), reason }
            })
        }
    }

    fn check_file(&self, file: &Path, result: c_int) -> Result<(), Error> {
        let failed =
            |code: Code| Error::Certificate { file: file.into(), reason: self.describe(code) };
        check(result).map_err(failed)
    }

    /// Checks the number of items that GnuTLS loaded from a file. Zero is an error, and a negative
    /// number is an error code.
    fn check_count(&self, file: &Path, count: c_int, item_kind: &str) -> Result<(), Error> {
        if count == 0 {
            let reason = format!("it contains no {item_kind} in PEM format");
            return Err(Error::Certificate { file: file.into(), reason });
        }
        self.check_file(file, count)
    }

    fn expiry(&self, credentials: Handle) -> Option<i64> {
        let library = self.library;
        let (mut raw, mut parsed) = (Datum { data: null_mut(), size: 0 }, null_mut());
        // SAFETY: `raw` borrows from the credentials, which are alive. The parsed certificate is
        // used only between its init and its deinit.
        unsafe {
            check((library.certificate_get_crt_raw)(credentials, 0, 0, &raw mut raw)).ok()?;
            check((library.x509_crt_init)(&raw mut parsed)).ok()?;
            let imported = check((library.x509_crt_import)(parsed, &raw const raw, FORMAT_DER));
            let time = imported.ok().map(|()| (library.x509_crt_get_expiration_time)(parsed));
            (library.x509_crt_deinit)(parsed);
            time.filter(|time| *time >= 0)
        }
    }

    /// Why the peer's certificate was rejected.
    pub(super) fn verification_failure(&self) -> Option<String> {
        let library = self.library;
        let mut message = Datum { data: null_mut(), size: 0 };
        // SAFETY: the session is initialized. On success, the message is a C string that the
        // caller must free.
        unsafe {
            let status = (library.session_get_verify_cert_status)(self.handle);
            let print = library.certificate_verification_status_print;
            check(print(status, TYPE_X509, &raw mut message, 0)).ok()?;
            let reason = text(message.data.cast());
            (library.free)(message.data);
            Some(format!("the peer's certificate: {}", reason.trim_end_matches(['.', ' '])))
        }
    }
}

/// Converts a path for GnuTLS. It first checks that the file is readable, because GnuTLS does not
/// report the cause.
fn c_path(file: &Path) -> Result<CString, Error> {
    let failed = |reason: String| Error::Certificate { file: file.into(), reason };
    crate::key::read(file).map_err(|error| failed(error.to_string()))?;
    CString::new(file.as_os_str().as_bytes()).map_err(|error| failed(error.to_string()))
}
