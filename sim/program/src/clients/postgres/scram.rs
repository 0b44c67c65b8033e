//! The client's side of SCRAM-SHA-256 (RFC 5802 and RFC 7677), without channel binding.
//!
//! The codec has one too, which takes its nonce from the machine.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, KeyInit, Mac};
use sha2::{Digest, Sha256};

use crate::clients::sql::Noise;

/// The header of a client without channel binding.
const HEADER: &str = "n,,";
/// PostgreSQL asks for 4,096 rounds by default. So many take a fraction of a second.
const MOST_ROUNDS: u32 = 1_000_000;

/// One exchange.
#[derive(Clone, Default)]
pub(super) struct Scram {
    nonce: String,
    /// The client's first message, without its header.
    first: String,
    /// The last message of a server that knows the password.
    expected: Option<String>,
}

fn sign(key: &[u8], text: &str) -> [u8; 32] {
    let mac = Hmac::<Sha256>::new_from_slice(key).expect("HMAC takes a key of any length");
    mac.chain_update(text).finalize().into_bytes().into()
}

impl Scram {
    /// Returns the client's first message. PostgreSQL takes the user from the startup message.
    pub(super) fn begin(&mut self, noise: &mut Noise) -> String {
        let mut nonce = [0; 18];
        noise.fill(&mut nonce);
        self.begin_as("", STANDARD.encode(nonce))
    }

    fn begin_as(&mut self, user: &str, nonce: String) -> String {
        (self.first, self.nonce) = (format!("n={user},r={nonce}"), nonce);
        format!("{HEADER}{}", self.first)
    }

    /// The nonce, the salt and the number of rounds in the server's first message.
    fn parse<'a>(&self, challenge: &'a str) -> Option<(&'a str, Vec<u8>, u32)> {
        let mut fields = challenge.split(',');
        let mut field = |name| fields.next()?.strip_prefix(name);
        let nonce = field("r=").filter(|nonce| nonce.starts_with(&self.nonce))?;
        let salt = STANDARD.decode(field("s=")?).ok()?;
        let rounds = field("i=")?.parse().ok()?;
        (1..=MOST_ROUNDS)
            .contains(&rounds)
            .then_some((nonce, salt, rounds))
    }

    /// Returns the answer to the server's first message.
    pub(super) fn prove(&mut self, challenge: &[u8], password: &str) -> Result<String, String> {
        let challenge = String::from_utf8_lossy(challenge);
        let (nonce, salt, rounds) = self.parse(&challenge).ok_or_else(|| {
            format!("a challenge of SCRAM has the client's nonce, a salt, and at most {MOST_ROUNDS} rounds")
        })?;
        // PostgreSQL takes a password as it is if SASLprep forbids it.
        let password = stringprep::saslprep(password).unwrap_or(password.into());
        let salted = pbkdf2::pbkdf2_hmac_array::<Sha256, 32>(password.as_bytes(), &salt, rounds);
        let last = format!("c={},r={nonce}", STANDARD.encode(HEADER));
        let transcript = format!("{},{challenge},{last}", self.first);
        let key = sign(&salted, "Client Key");
        let signature = sign(&Sha256::digest(key), &transcript);
        let proof = Vec::from_iter(key.iter().zip(signature).map(|(key, mask)| key ^ mask));
        let of_server = sign(&sign(&salted, "Server Key"), &transcript);
        self.expected = Some(format!("v={}", STANDARD.encode(of_server)));
        Ok(format!("{last},p={}", STANDARD.encode(proof)))
    }

    /// Checks the server's last message, in which extensions may follow the signature.
    pub(super) fn verify(&self, last: &[u8]) -> Result<(), String> {
        match String::from_utf8_lossy(last).split(',').next() == self.expected.as_deref() {
            true => Ok(()),
            false => Err("its signature of SCRAM does not fit the password".to_owned()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NONCE: &str = "rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";

    fn begun() -> Scram {
        let mut scram = Scram::default();
        scram.begin_as("user", NONCE[..20].to_owned());
        scram
    }

    /// The values are those of section 3 of RFC 7677. SASLprep drops the soft hyphen.
    #[test]
    fn exchange_has_the_proof_and_the_signature_of_the_standard() {
        for password in ["pencil", "pen\u{ad}cil"] {
            let (mut scram, challenge) = (
                begun(),
                format!("r={NONCE},s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096"),
            );
            assert_eq!(
                scram.prove(challenge.as_bytes(), password).unwrap(),
                format!("c=biws,r={NONCE},p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=")
            );
            assert!(
                scram
                    .verify(b"v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=")
                    .is_ok()
            );
            assert!(
                scram
                    .verify(b"v=7rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=")
                    .is_err()
            );
        }
    }

    #[test]
    fn malformed_challenge_is_an_error() {
        for challenge in [
            "",
            "r=other,s=AA==,i=1",
            "r=N,s=?,i=1",
            "r=N,s=AA==,i=0",
            "r=N,s=AA==,i=4000000000",
        ] {
            let challenge = challenge.replace('N', NONCE);
            assert!(
                begun().prove(challenge.as_bytes(), "").is_err(),
                "{challenge}"
            );
        }
        assert!(begun().verify(b"").is_err());
    }
}
