//! The full login of `caching_sha2_password` without TLS, in which the client encrypts the password with the server's RSA key.

use std::convert::Infallible;

use der::Decode;
use der::asn1::{AnyRef, BitStringRef, UintRef};
use mysql_common::crypto::der::parse_pub_key_pkcs1;
use mysql_common::crypto::rsa::{Pkcs1OaepPadding, PublicKey, Rng};

use crate::clients::sql::Noise;

/// OAEP with SHA-1 takes so many bytes of a block (RFC 8017, section 7.1.1).
const PADDING_BYTES: usize = 42;
/// OpenSSL takes no longer key.
const LONGEST_KEY_BYTES: usize = 2048;

impl Rng for &mut Noise {
    type Error = Infallible;

    fn fill(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        Noise::fill(self, bytes);
        Ok(())
    }
}

/// Reads a `SubjectPublicKeyInfo` in PEM. The codec's parser panics at a malformed one, so it gets only what has been checked.
fn parse(text: &[u8]) -> Option<PublicKey> {
    let (_, info) = der::pem::decode_vec(text).ok()?;
    let fields = Vec::<AnyRef<'_>>::from_der(&info).ok()?;
    let bits: BitStringRef<'_> = fields.get(1)?.decode_as().ok()?;
    let numbers = Vec::<UintRef<'_>>::from_der(bits.as_bytes()?).ok()?;
    let is_short = |number: &UintRef<'_>| number.as_bytes().len() <= LONGEST_KEY_BYTES;
    if numbers.len() != 2 || !numbers.iter().all(is_short) {
        return None;
    }
    let (modulus, exponent) = parse_pub_key_pkcs1(bits.as_bytes()?).ok()?;
    Some(PublicKey::new(modulus, exponent))
}

/// The password with its closing zero, masked by the server's nonce and encrypted with its key.
pub(super) fn encrypt(
    key: &[u8],
    password: &str,
    nonce: &[u8],
    noise: &mut Noise,
) -> Result<Vec<u8>, String> {
    let key = parse(key).ok_or("it is no public key of RSA")?;
    let masked = (password.bytes().chain([0])).zip(nonce.iter().cycle());
    let masked = Vec::from_iter(masked.map(|(byte, mask)| byte ^ mask));
    if masked.len() + PADDING_BYTES > key.num_octets() {
        return Err("the password is too long for this key".to_owned());
    }
    (key.encrypt_block(masked, Pkcs1OaepPadding::new(noise))).map_err(|why| why.to_string())
}

#[cfg(test)]
mod tests {
    use der::pem::{LineEnding, encode_string};

    use super::*;

    /// A key of 64 bytes whose exponent is 1, so that a block is only padded.
    fn key() -> Vec<u8> {
        [
            &b"\x30\x4d\x30\0\x03\x49\0\x30\x46\x02\x41\0"[..],
            &[0xff; 64],
            b"\x02\x01\x01",
        ]
        .concat()
    }

    fn encrypted(key: &[u8], password: &str, seed: u64) -> Result<Vec<u8>, String> {
        let text = encode_string("PUBLIC KEY", LineEnding::LF, key).unwrap();
        encrypt(text.as_bytes(), password, &[7; 20], &mut Noise::new(seed))
    }

    #[test]
    fn padding_comes_from_the_seed() {
        let [one, same, other] = [1, 1, 2].map(|seed| encrypted(&key(), "secret", seed).unwrap());
        assert_eq!((one.len(), &one), (64, &same));
        assert_ne!(one, other);
    }

    #[test]
    fn damaged_key_and_long_password_cause_no_panic() {
        for place in 0..key().len() {
            assert!(encrypted(&key()[..place], "", 0).is_err());
            for byte in [0, 0x7f, 0x84] {
                let mut key = key();
                key[place] = byte;
                assert!(
                    encrypted(&key, "", 0)
                        .ok()
                        .is_none_or(|block| block.len() >= PADDING_BYTES)
                );
            }
        }
        assert!(encrypted(&key(), &"x".repeat(21), 0).is_ok());
        assert!(encrypted(&key(), &"x".repeat(22), 0).is_err());
    }
}
