//! The reader that all parts share.

use actor_testkit::{CapturedLog, in_own_process};
use actor_wire::{input::pem, split_mix};
use transport_security::DevelopmentCa;

use super::saved::{block, der, forms, pkcs_7};

fn read(file: impl AsRef<[u8]>) -> Result<Vec<Vec<u8>>, pem::PemError> {
    pem::certificates(file.as_ref())
}

/// Returns DER with the outline of a certificate. Unlike a signed one, it is the same in each run.
fn outline(draw: &mut impl FnMut(usize) -> usize) -> Vec<u8> {
    let length = 110 + draw(17) as u8;
    let mut der = vec![0x30, 0x81, length + 21, 0x30, 15];
    der.extend([0x06, 3, 0x55, 4, 3].repeat(3));
    der.extend([0x30, 0, 0x03, length]);
    der.extend((0..length).map(|_| draw(256) as u8));
    der
}

#[test]
fn joined_files_are_read_whole_and_damage_drops_no_certificate_in_silence() {
    in_own_process(|| {
        let log = CapturedLog::start();
        for seed in actor_testkit::seeds(5000) {
            let mut state = seed;
            let mut draw = |bound: usize| {
                state = split_mix(state);
                state as usize % bound
            };
            let certificates: Vec<_> = (0..=draw(4)).map(|_| outline(&mut draw)).collect();
            let mut file = Vec::new();
            let mut last_start = 0;
            for certificate in &certificates {
                let forms = forms(&block("CERTIFICATE", certificate));
                last_start = file.len();
                file.extend(&forms[draw(forms.len())].1);
            }
            assert_eq!(read(&file).as_ref(), Ok(&certificates), "seed {seed}");

            let cut = last_start + 50 + draw(80);
            assert!(read(&file[..cut]).is_err(), "seed {seed}");

            file.remove(draw(file.len()));
            let warnings = log.lines(&[]).len();
            if let Ok(found) = read(&file) {
                assert!(found.len() == certificates.len() || log.lines(&[]).len() > warnings, "seed {seed}");
            }
        }
    });
}

#[test]
fn comments_and_blocks_of_other_kinds_are_skipped() {
    let ca = DevelopmentCa::new().unwrap();
    let removed = ca.issue("removed").unwrap();
    for skipped in [
        removed.pem().lines().map(|line| format!("# {line}\n")).collect(),
        format!("#{}", removed.pem()),
        format!("# {}\n", removed.pem().replace(['\r', '\n'], " ")),
        "Paste all from -----BEGIN CERTIFICATE----- to -----END CERTIFICATE----- here.\n".into(),
        block("EC PARAMETERS", b"any"),
        removed.key_pem().into(),
    ] {
        assert_eq!(read(format!("{skipped}{}{skipped}", ca.pem())), Ok(vec![der(ca.pem())]), "{skipped}");
    }
}

#[test]
fn a_bundle_with_one_bad_part_is_refused_with_the_cause() {
    let ca = DevelopmentCa::new().unwrap();
    let good = ca.pem();
    let second_line = good.lines().nth(2).unwrap();
    for (bad, cause) in [
        (good[..200].to_owned(), "truncated"),
        (good[..8].to_owned(), "truncated"),
        (good[40..].to_owned(), "BEGIN line"),
        (good.replace("-----", "\u{2014}"), "BEGIN line"),
        (good.replace(second_line, ""), "damaged"),
        (good.replace(second_line, &"!".repeat(64)), "damaged"),
        (good.replace("END CERTIFICATE", "END X509 CRL"), "END line"),
        (block("TRUSTED CERTIFICATE", &der(good)[..200]), "damaged"),
    ] {
        for bundle in [format!("{good}{bad}"), format!("{bad}\n{good}")] {
            let error = read(&bundle).expect_err(&bundle).to_string();
            assert!(error.contains(cause), "{error}: {bundle}");
        }
    }
}

#[test]
fn disabled_and_unsupported_parts_are_skipped_with_a_warning() {
    in_own_process(|| {
        let log = CapturedLog::start();
        let ca = DevelopmentCa::new().unwrap();
        let removed = DevelopmentCa::new().unwrap();
        let removed = removed.pem();
        let mut parts = vec![
            pkcs_7(&der(removed), &[]),
            block("TRUSTED CERTIFICATE", &[der(removed), vec![0x30, 0]].concat()),
            "Paste the next one below, from -----BEGIN CERTIFICATE-----\n".into(),
            "-----END CERTIFICATE-----\n".into(),
        ];
        for prefix in ["#", "# old: ", "# # ", "DISABLED ", "x", "REM ", "<!-- ", "-- ", "!", "停用"] {
            parts.push(format!("{prefix}{removed}"));
            parts.push(removed.lines().map(|line| format!("{prefix}{line}\n")).collect());
            parts.push(format!("{prefix}{}\n", removed.repeat(2).replace(['\r', '\n'], " ")));
        }
        for part in parts {
            let warnings = log.lines(&["WARN", "skipped"]).len();
            let bundle = format!("{part}{}{part}", ca.pem());
            assert_eq!(read(&bundle), Ok(vec![der(ca.pem())]), "{part}");
            assert!(log.lines(&["WARN", "skipped"]).len() > warnings, "{part}");
            transport_security::Trust::from_pem(bundle).expect(&part);
            read(&part).expect_err(&part);
        }
    });
}

#[test]
fn a_request_is_no_certificate() {
    let key = rcgen::KeyPair::generate().unwrap();
    let request = rcgen::CertificateParams::default().serialize_request(&key).unwrap();
    let error = read(request.der()).unwrap_err().to_string();
    assert!(error.contains("found a certificate request"), "{error}");
}
