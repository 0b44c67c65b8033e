//! The name of an image: `[REGISTRY/]REPOSITORY[:TAG][@DIGEST]`.

use std::path::Path;

use super::archive::ENDINGS;

/// What engines put before a name that has no registry.
const DEFAULT_PREFIXES: [&str; 5] = [
    "docker.io/",
    "index.docker.io/",
    "registry-1.docker.io/",
    "localhost/",
    "library/",
];

pub(super) struct Reference<'a> {
    repository: &'a str,
    /// With neither a tag nor a digest, a name has the tag `latest`.
    tag: Option<&'a str>,
    digest: Option<&'a str>,
}

impl<'a> Reference<'a> {
    pub(super) fn parse(name: &'a str) -> Reference<'a> {
        let (name, digest) = name
            .split_once('@')
            .map_or((name, None), |(name, digest)| (name, Some(digest)));
        let name = DEFAULT_PREFIXES
            .iter()
            .fold(name, |name, prefix| name.trim_start_matches(prefix));
        // A registry may have a port.
        let tagged = name.rsplit_once(':').filter(|(_, tag)| !tag.contains('/'));
        Reference {
            repository: tagged.map_or(name, |(repository, _)| repository),
            tag: (tagged.map(|(_, tag)| tag)).or(digest.is_none().then_some("latest")),
            digest,
        }
    }

    pub(super) fn has_digest(&self) -> bool {
        self.digest.is_some()
    }

    /// Whether it stands for the image that the archive or the layout at a path has under this name or digest.
    ///
    /// A tag is enough, since most archives do not keep the digest that their image had in its registry. skopeo stores only the tag,
    /// and the repository is then the name of the file.
    pub(super) fn matches(&self, name: &str, path: &Path) -> bool {
        let own = Reference::parse(name);
        let file = path.file_name().unwrap_or_default().to_string_lossy();
        let last = self.repository.rsplit('/').next().unwrap_or_default();
        let is_in_own_file = (file.strip_prefix(last))
            .is_some_and(|rest| rest.is_empty() || ENDINGS.contains(&rest));
        self.digest
            .is_some_and(|digest| digest == name || own.digest == Some(digest))
            || self.tag.is_some() && (self.repository, self.tag) == (own.repository, own.tag)
            || is_in_own_file && self.tag == Some(name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_matches_its_other_forms_and_no_other_image() {
        for (wanted, stored, file, expected) in [
            ("redis", "docker.io/library/redis:latest", "all.tar", true),
            ("p_api", "localhost/p_api:latest", "all.tar", true),
            ("redis:7@sha256:ab", "redis:7", "all.tar", true),
            ("redis@sha256:ab", "sha256:ab", "all.tar", true),
            (
                "redis@sha256:ab",
                "docker.io/library/redis@sha256:ab",
                "all.tar",
                true,
            ),
            ("redis@sha256:ab", "redis:latest", "all.tar", false),
            ("redis@sha256:ab", "redis@sha256:cd", "all.tar", false),
            ("redis:7", "redis:8", "redis.tar", false),
            ("bitnami/redis:7", "7", "redis", true),
            ("redis:7", "7", "redis.tar.gz", true),
            ("redis:7", "7", "redis-stack", false),
            ("host:5000/redis", "host:5000/redis:latest", "all.tar", true),
        ] {
            let matches = Reference::parse(wanted).matches(stored, Path::new(file));
            assert_eq!(matches, expected, "{wanted} {stored} {file}");
        }
    }
}
