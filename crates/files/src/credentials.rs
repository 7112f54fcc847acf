//! Translates the environment variables of the AWS and Azure tools into those that `object_store` reads.
//!
//! Credentials that `object_store` reads itself always win. Without them, a complete but unsupported credential is an error, since
//! the machine's identity would silently take its place. Any other unusable variable is a warning. No message contains a secret.

use std::{collections::BTreeMap, fs};

use object_store::Certificate;

/// The prefixes of the environment variables that configure object stores.
const PREFIXES: [&str; 3] = ["AWS_", "AZURE_", "GOOGLE_"];
const AWS_KEYS: [&str; 2] = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"];
const AWS_WEB_IDENTITY: [&str; 2] = ["AWS_ROLE_ARN", "AWS_WEB_IDENTITY_TOKEN_FILE"];
const AWS_POD_IDENTITY: [&str; 2] = ["AWS_CONTAINER_CREDENTIALS_FULL_URI", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"];
const AWS_PROFILE: [&str; 4] = ["AWS_PROFILE", "AWS_DEFAULT_PROFILE", "AWS_SHARED_CREDENTIALS_FILE", "AWS_CONFIG_FILE"];
/// Settings of a profile that need another program or a chain of roles.
const UNSUPPORTED_IN_PROFILE: [&str; 6] =
    ["credential_process", "credential_source", "login_session", "source_profile", "sso_session", "sso_start_url"];
const AZURE_ACCOUNT: &str = "AZURE_STORAGE_ACCOUNT_NAME";
const AZURE_CONNECTION: &str = "AZURE_STORAGE_CONNECTION_STRING";
/// Each is a whole credential.
const AZURE_SECRETS: [&str; 6] = [
    "AZURE_STORAGE_ACCOUNT_KEY",
    "AZURE_STORAGE_ACCESS_KEY",
    "AZURE_STORAGE_MASTER_KEY",
    "AZURE_STORAGE_SAS_KEY",
    "AZURE_STORAGE_SAS_TOKEN",
    "AZURE_STORAGE_TOKEN",
];
const AZURE_CLIENT: [&str; 2] = ["AZURE_CLIENT_ID", "AZURE_STORAGE_CLIENT_ID"];
const AZURE_TENANT: [&str; 4] =
    ["AZURE_TENANT_ID", "AZURE_STORAGE_TENANT_ID", "AZURE_AUTHORITY_ID", "AZURE_STORAGE_AUTHORITY_ID"];
const AZURE_UNSUPPORTED: [&str; 2] = ["AZURE_CLIENT_CERTIFICATE_PATH", "AZURE_PASSWORD"];
const OTHERS_WIN: &str = "other credentials take precedence";
/// Each needs a client and a tenant.
const AZURE_PRINCIPAL: [&str; 3] = ["AZURE_CLIENT_SECRET", "AZURE_STORAGE_CLIENT_SECRET", "AZURE_FEDERATED_TOKEN_FILE"];

/// An environment. An empty variable counts as unset, since Compose and Helm produce such.
pub(crate) struct Variables {
    values: BTreeMap<String, String>,
    warnings: Vec<String>,
}

impl Variables {
    pub(crate) fn new(variables: impl Iterator<Item = (String, String)>) -> Self {
        Self { values: variables.filter(|(_, value)| !value.is_empty()).collect(), warnings: Vec::new() }
    }

    /// Those for the store's client, which would also take names such as `TOKEN`.
    pub(crate) fn options(self) -> impl Iterator<Item = (String, String)> {
        self.values.into_iter().filter(|(name, _)| PREFIXES.iter().any(|prefix| name.starts_with(prefix)))
    }

    pub(crate) fn log_warnings(&self) {
        if !self.warnings.is_empty() {
            tracing::warn!(event = "store_variable_ignored", "{}", self.warnings.join("; "));
        }
    }

    /// Warns of the first of these variables that is set.
    fn ignore(&mut self, names: &[&str], why: &str) {
        if let Some(name) = self.first_set(names) {
            self.warnings.push(format!("{name} is ignored: {why}"));
        }
    }

    fn get(&self, name: &str) -> Option<&str> {
        self.values.get(name).map(String::as_str)
    }

    fn first_set<'a>(&self, names: &[&'a str]) -> Option<&'a str> {
        names.iter().copied().find(|name| self.values.contains_key(*name))
    }

    fn is_true(&self, name: &str) -> bool {
        self.get(name).is_some_and(|it| ["1", "true", "on", "yes", "y"].contains(&it.to_ascii_lowercase().as_str()))
    }

    fn set_default(&mut self, name: &str, value: Option<&str>) {
        if let Some(value) = value {
            self.values.entry(name.to_owned()).or_insert_with(|| value.to_owned());
        }
    }

    fn alias(&mut self, name: &str, other: &str) {
        let value = self.values.get(other).cloned();
        self.set_default(name, value.as_deref());
    }

    fn has_all(&self, names: &[&str]) -> bool {
        names.iter().all(|name| self.values.contains_key(*name))
    }

    /// An `http://` endpoint is taken as the permission to use plain HTTP.
    fn allow_http(&mut self, permission: &str, endpoints: &[&str]) {
        if endpoints.iter().filter_map(|name| self.get(name)).any(|url| url.starts_with("http://")) {
            self.values.insert(permission.to_owned(), "true".to_owned());
        }
    }

    /// Chooses among keys, a web identity, a container's role, a profile and the instance's role, in this order.
    pub(crate) fn resolve_aws(&mut self) -> Result<(), String> {
        if let Some(name) = self.first_set(&AWS_KEYS).filter(|_| !self.has_all(&AWS_KEYS)) {
            return Err(format!("{name} is set, but access keys need both {}", AWS_KEYS.join(" and ")));
        }
        let metadata = self.get("AWS_EC2_METADATA_SERVICE_ENDPOINT").map(|url| url.trim_end_matches('/').to_owned());
        self.set_default("AWS_METADATA_ENDPOINT", metadata.as_deref());
        if self.has_aws_credentials() {
            self.ignore(&AWS_PROFILE, OTHERS_WIN);
        } else if let Some(variable) = self.first_set(&AWS_PROFILE) {
            self.load_profile().map_err(|why| format!("{variable}: {why}"))?;
        }
        self.allow_http("AWS_ALLOW_HTTP", &["AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3"]);
        if !self.has_all(&AWS_WEB_IDENTITY) {
            self.ignore(&AWS_WEB_IDENTITY, &format!("a web identity needs both {}", AWS_WEB_IDENTITY.join(" and ")));
        }
        if self.has_aws_credentials() {
            return Ok(());
        }
        let [uri, token_file] = AWS_POD_IDENTITY;
        if self.get(uri).is_some() {
            return Err(format!("{uri} is supported only with {token_file}"));
        }
        let stray = ["AWS_ACCESS_KEY", "AWS_SECRET_KEY", "AWS_SESSION_TOKEN", "AWS_SECURITY_TOKEN"];
        self.ignore(&stray, &format!("{} are not set", AWS_KEYS.join(" and ")));
        if self.is_true("AWS_EC2_METADATA_DISABLED") {
            self.ignore(&["AWS_EC2_METADATA_DISABLED"], "the instance's role is the only credential");
        }
        Ok(())
    }

    fn has_aws_credentials(&self) -> bool {
        [AWS_KEYS, AWS_WEB_IDENTITY, AWS_POD_IDENTITY].iter().any(|names| self.has_all(names))
            || self.get("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI").is_some()
            || self.is_true("AWS_SKIP_SIGNATURE")
    }

    fn load_profile(&mut self) -> Result<(), String> {
        let name = self.get("AWS_PROFILE").or(self.get("AWS_DEFAULT_PROFILE")).unwrap_or("default").to_owned();
        let config = self.aws_file("AWS_CONFIG_FILE", "config");
        let credentials = self.aws_file("AWS_SHARED_CREDENTIALS_FILE", "credentials");
        let mut profile = section(&config, &name);
        profile.extend(section(&credentials, &name));
        let has = |key: &str| profile.contains_key(key);
        let is_assumed = has("role_arn") && !has("web_identity_token_file");
        let unsupported = UNSUPPORTED_IN_PROFILE.into_iter().find(|key| has(key));
        if let Some(key) = unsupported.or(is_assumed.then_some("role_arn")) {
            return Err(format!("`{key}` in the profile `{name}` is not supported; use access keys or a web identity"));
        }
        let keys = if has("role_arn") {
            ["role_arn", "web_identity_token_file", "role_session_name"]
        } else if has("aws_access_key_id") && has("aws_secret_access_key") {
            ["aws_access_key_id", "aws_secret_access_key", "aws_session_token"]
        } else {
            self.ignore(&AWS_PROFILE, &format!("the profile `{name}` is missing or has no credentials"));
            return Ok(());
        };
        let variable = |key: &str| format!("AWS_{}", key.trim_start_matches("aws_").to_ascii_uppercase());
        // The parts of a credential belong together.
        for key in keys {
            self.values.remove(&variable(key));
        }
        self.alias("AWS_REGION", "AWS_DEFAULT_REGION");
        self.alias("AWS_ENDPOINT_URL", "AWS_ENDPOINT");
        for key in keys.into_iter().chain(["region", "endpoint_url", "ca_bundle"]) {
            self.set_default(&variable(key), profile.get(key).copied());
        }
        Ok(())
    }

    /// The file that a variable names, or else the one in `~/.aws`. It is empty if it cannot be read.
    fn aws_file(&mut self, variable: &str, default: &str) -> String {
        let in_home = self.get("HOME").map(|home| format!("{home}/.aws/{default}"));
        let Some(path) = self.get(variable).map(str::to_owned).or(in_home) else { return String::new() };
        let text = fs::read_to_string(&path);
        text.inspect_err(|error| self.ignore(&[variable], &format!("{path}: {error}"))).unwrap_or_default()
    }

    /// The certificates in `AWS_CA_BUNDLE`.
    pub(crate) fn aws_authorities(&mut self) -> Vec<Certificate> {
        let pem = self.get("AWS_CA_BUNDLE").and_then(|path| fs::read(path).ok());
        let found = pem.and_then(|pem| Certificate::from_pem_bundle(&pem).ok()).unwrap_or_default();
        if found.is_empty() {
            self.ignore(&["AWS_CA_BUNDLE"], "it is not a readable file of PEM certificates");
        }
        found
    }

    /// Chooses among the client's own variables, a connection string, the Azure CLI's key and a managed identity, in this order.
    /// Variables for another account than that of the URL or of `AZURE_STORAGE_ACCOUNT_NAME` are ignored.
    pub(crate) fn resolve_azure(&mut self, url_account: Option<&str>) -> Result<(), String> {
        if let Some(account) = url_account {
            self.values.insert(AZURE_ACCOUNT.to_owned(), account.to_owned());
        }
        self.alias("AZURE_STORAGE_ENDPOINT", "AZURE_ENDPOINT");
        self.alias("AZURE_IDENTITY_ENDPOINT", "IDENTITY_ENDPOINT");
        if self.get(AZURE_ACCOUNT).is_none() && !self.is_true("AZURE_STORAGE_USE_EMULATOR") {
            self.alias(AZURE_ACCOUNT, "AZURE_STORAGE_ACCOUNT");
            self.alias("AZURE_STORAGE_ENDPOINT", "AZURE_STORAGE_SERVICE_ENDPOINT");
        }
        let has_account = self.get(AZURE_ACCOUNT).is_some() || self.is_true("AZURE_STORAGE_USE_EMULATOR");
        if has_account && self.has_azure_credentials() {
            self.ignore(&[AZURE_CONNECTION], OTHERS_WIN);
        } else if let Some(text) = self.values.get(AZURE_CONNECTION).cloned() {
            match self.load_connection_string(&text) {
                Err(why) if has_account => self.ignore(&[AZURE_CONNECTION], why),
                loaded => loaded.map_err(|why| format!("{AZURE_CONNECTION}: {why}"))?,
            }
        }
        if self.has_azure_credentials() {
            self.ignore(&["AZURE_STORAGE_KEY"], OTHERS_WIN);
        } else if self.get("AZURE_STORAGE_ACCOUNT").is_some_and(|account| Some(account) != self.get(AZURE_ACCOUNT)) {
            self.ignore(&["AZURE_STORAGE_KEY"], "it is for another account");
        } else {
            self.alias("AZURE_STORAGE_ACCOUNT_KEY", "AZURE_STORAGE_KEY");
        }
        self.allow_http("AZURE_ALLOW_HTTP", &["AZURE_STORAGE_ENDPOINT"]);
        if !self.has_azure_ids() {
            self.ignore(&AZURE_PRINCIPAL, "it needs AZURE_CLIENT_ID and AZURE_TENANT_ID");
        } else if let Some(name) = self.first_set(&AZURE_UNSUPPORTED).filter(|_| !self.has_azure_credentials()) {
            return Err(format!("{name} is not supported; use AZURE_CLIENT_SECRET or AZURE_FEDERATED_TOKEN_FILE"));
        }
        self.ignore(&AZURE_UNSUPPORTED, "it is not supported");
        Ok(())
    }

    fn has_azure_ids(&self) -> bool {
        self.first_set(&AZURE_CLIENT).is_some() && self.first_set(&AZURE_TENANT).is_some()
    }

    fn has_azure_credentials(&self) -> bool {
        let switches = ["AZURE_STORAGE_USE_EMULATOR", "AZURE_USE_AZURE_CLI", "AZURE_SKIP_SIGNATURE"];
        self.first_set(&AZURE_SECRETS).is_some()
            || self.first_set(&AZURE_PRINCIPAL).is_some() && self.has_azure_ids()
            || self.first_set(&["AZURE_OBJECT_ID", "AZURE_MSI_RESOURCE_ID", "AZURE_FABRIC_SESSION_TOKEN"]).is_some()
            || self.get("AZURE_CREDENTIAL_TYPE").is_some_and(|kind| kind != "auto")
            || switches.iter().any(|name| self.is_true(name))
    }

    fn load_connection_string(&mut self, text: &str) -> Result<(), &'static str> {
        let pairs = text.split(';').filter_map(|pair| pair.split_once('='));
        let fields: BTreeMap<_, _> =
            pairs.map(|(key, value)| (key.trim().to_ascii_lowercase(), value.trim())).collect();
        let field = |key: &str| fields.get(key).copied().filter(|value| !value.is_empty());
        let is_emulator = field("usedevelopmentstorage").is_some_and(|value| value.eq_ignore_ascii_case("true"));
        if is_emulator && self.get(AZURE_ACCOUNT).is_none() {
            self.set_default("AZURE_STORAGE_USE_EMULATOR", Some("true"));
            return Ok(());
        }
        let (key, signature, endpoint) = (field("accountkey"), field("sharedaccesssignature"), field("blobendpoint"));
        key.or(signature).ok_or("it has neither AccountKey nor SharedAccessSignature")?;
        let host = endpoint.and_then(|url| url.split_once("://")?.1.split('.').next());
        let account = field("accountname").or(host).ok_or("it has neither AccountName nor BlobEndpoint")?;
        if self.get(AZURE_ACCOUNT).is_some_and(|named| named != account) {
            return Err("it is for another account");
        }
        let protocol = field("defaultendpointsprotocol").unwrap_or("https");
        let derived = format!("{protocol}://{account}.blob.{}", field("endpointsuffix").unwrap_or("core.windows.net"));
        self.set_default(AZURE_ACCOUNT, Some(account));
        self.set_default("AZURE_STORAGE_ENDPOINT", Some(endpoint.unwrap_or(&derived).trim_end_matches('/')));
        self.set_default("AZURE_STORAGE_ACCOUNT_KEY", key);
        self.set_default("AZURE_STORAGE_SAS_TOKEN", signature);
        Ok(())
    }
}

/// The settings under `[name]` or `[profile name]`, without the indented ones of single services.
fn section<'a>(text: &'a str, name: &str) -> BTreeMap<String, &'a str> {
    let (mut settings, mut is_inside, mut is_nested) = (BTreeMap::new(), false, false);
    for line in text.lines().filter(|line| !line.trim_start().starts_with(['#', ';'])) {
        if let Some((header, _)) = line.trim().strip_prefix('[').and_then(|rest| rest.split_once(']')) {
            (is_inside, is_nested) = (header.trim().trim_start_matches("profile ").trim() == name, false);
        } else if let Some((key, value)) = line.split_once('=').filter(|_| !is_nested || !line.starts_with([' ', '\t']))
        {
            is_nested = value.trim().is_empty();
            if is_inside && !is_nested {
                settings.insert(key.trim().to_ascii_lowercase(), value.trim());
            }
        }
    }
    settings
}

/// These tests create no client, so none can reach a metadata service.
#[cfg(test)]
mod tests {
    use super::*;

    const CONFIG: &str = "[default]\nregion=a\n[profile chat] # live\r\nregion = b\ns3 =\n  region = c\n\
        [profile web]\nrole_arn = x\nweb_identity_token_file = y\n\
        [profile sso]\nsso_session = x\n[profile role]\nrole_arn = x\n[profile tool]\ncredential_process = s3cret";
    const CREDENTIALS: &str =
        "[chat]\n# aws_session_token = old\naws_access_key_id = id\nAWS_SECRET_ACCESS_KEY = s3cret==";

    /// Takes `NAME=value` pairs with spaces between them. Returns the client's options that were not given, and the warnings.
    fn resolved(given: &str) -> Result<(String, String), String> {
        let home = tempfile::tempdir().unwrap();
        fs::create_dir(home.path().join(".aws")).unwrap();
        fs::write(home.path().join(".aws/config"), CONFIG).unwrap();
        fs::write(home.path().join(".aws/credentials"), CREDENTIALS).unwrap();
        let pairs = given.split(' ').map(|pair| pair.split_once('=').unwrap());
        let pairs = pairs.chain([("HOME", home.path().to_str().unwrap())]);
        let mut variables = Variables::new(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())));
        variables.resolve_aws()?;
        assert!(variables.aws_authorities().is_empty());
        let url_account = variables.get("URL").map(str::to_owned);
        variables.resolve_azure(url_account.as_deref())?;
        let warnings = variables.warnings.join("; ");
        let mut options: Vec<_> = variables.options().map(|(name, value)| format!("{name}={value}")).collect();
        options.retain(|option| given.split(' ').all(|pair| pair != option.as_str()));
        Ok((options.join(" "), warnings))
    }

    #[test]
    fn the_usual_variables_are_translated() {
        let cases = [
            ("TOKEN=x AWS_ACCESS_KEY_ID= AWS_PROFILE=", ""),
            ("AWS_ENDPOINT_URL=https://a", ""),
            ("AWS_ENDPOINT_URL=http://a", "AWS_ALLOW_HTTP=true"),
            ("AWS_PROFILE=chat", "AWS_ACCESS_KEY_ID=id AWS_REGION=b AWS_SECRET_ACCESS_KEY=s3cret=="),
            ("AWS_PROFILE=web AWS_ROLE_ARN=stale", "AWS_ROLE_ARN=x AWS_WEB_IDENTITY_TOKEN_FILE=y"),
            ("AZURE_STORAGE_ACCOUNT=a AZURE_STORAGE_KEY=k", "AZURE_STORAGE_ACCOUNT_KEY=k AZURE_STORAGE_ACCOUNT_NAME=a"),
            (
                "AZURE_STORAGE_CONNECTION_STRING=AccountName=a;AccountKey=k==;EndpointSuffix=test;",
                "AZURE_STORAGE_ACCOUNT_KEY=k== AZURE_STORAGE_ACCOUNT_NAME=a AZURE_STORAGE_ENDPOINT=https://a.blob.test",
            ),
            (
                "AZURE_STORAGE_CONNECTION_STRING=BlobEndpoint=https://a.test/;SharedAccessSignature=v=1&s=2",
                "AZURE_STORAGE_ACCOUNT_NAME=a AZURE_STORAGE_ENDPOINT=https://a.test AZURE_STORAGE_SAS_TOKEN=v=1&s=2",
            ),
            ("AZURE_STORAGE_CONNECTION_STRING=UseDevelopmentStorage=true", "AZURE_STORAGE_USE_EMULATOR=true"),
        ];
        for (given, expected) in cases {
            assert_eq!(resolved(given), Ok((expected.to_owned(), String::new())), "{given}");
        }
    }

    #[test]
    fn a_stray_variable_is_named_and_changes_nothing() {
        let cases = [
            "AWS_PROFILE=missing",
            "AWS_PROFILE=default",
            "AWS_PROFILE=sso AWS_ACCESS_KEY_ID=a AWS_SECRET_ACCESS_KEY=s3cret",
            "AWS_PROFILE=chat AWS_CONTAINER_CREDENTIALS_RELATIVE_URI=/x",
            "AWS_CONFIG_FILE=/dev/null",
            "AWS_SHARED_CREDENTIALS_FILE=/nonexistent",
            "AWS_CA_BUNDLE=/dev/null",
            "AWS_SECRET_KEY=s3cret",
            "AWS_SESSION_TOKEN=s3cret",
            "AWS_ROLE_ARN=x",
            "AWS_EC2_METADATA_DISABLED=True",
            "AZURE_STORAGE_CONNECTION_STRING=s3cret AZURE_STORAGE_ACCOUNT_NAME=b",
            "AZURE_STORAGE_CONNECTION_STRING=s3cret AZURE_STORAGE_USE_EMULATOR=true AZURE_STORAGE_ACCOUNT=b",
            "AZURE_STORAGE_CONNECTION_STRING=UseDevelopmentStorage=true AZURE_STORAGE_ACCOUNT_NAME=b",
            "AZURE_STORAGE_CONNECTION_STRING=AccountName=a;AccountKey=s3cret AZURE_STORAGE_ACCOUNT_NAME=b",
            "AZURE_STORAGE_KEY=s3cret AZURE_STORAGE_ACCOUNT=a AZURE_STORAGE_ACCOUNT_NAME=b",
            "AZURE_STORAGE_KEY=s3cret AZURE_USE_AZURE_CLI=true AZURE_STORAGE_ACCOUNT_NAME=b",
            "AZURE_CLIENT_SECRET=s3cret AZURE_CLIENT_ID=a",
            "AZURE_CLIENT_CERTIFICATE_PATH=x AZURE_CLIENT_ID=a AZURE_TENANT_ID=b AZURE_CLIENT_SECRET=s3cret",
            "AZURE_PASSWORD=s3cret",
        ];
        for given in cases {
            let (added, warning) = resolved(given).unwrap();
            assert_eq!(added, "", "{given}");
            assert!(warning.starts_with(given.split('=').next().unwrap()), "{given}: {warning}");
            assert!(!warning.contains("s3cret"), "{warning}");
        }
        let (added, _) = resolved("URL=b AZURE_STORAGE_CONNECTION_STRING=AccountName=a;AccountKey=k").unwrap();
        assert_eq!(added, "AZURE_STORAGE_ACCOUNT_NAME=b");
    }

    #[test]
    fn an_unusable_credential_source_is_refused_by_name() {
        let cases = [
            "AWS_PROFILE=sso",
            "AWS_PROFILE=role",
            "AWS_PROFILE=tool",
            "AWS_SECRET_ACCESS_KEY=s3cret",
            "AWS_CONTAINER_CREDENTIALS_FULL_URI=x AWS_CONTAINER_AUTHORIZATION_TOKEN=s3cret",
            "AZURE_STORAGE_CONNECTION_STRING=s3cret",
            "AZURE_STORAGE_CONNECTION_STRING=AccountKey=s3cret",
            "AZURE_CLIENT_CERTIFICATE_PATH=x AZURE_CLIENT_ID=a AZURE_TENANT_ID=b",
            "AZURE_PASSWORD=s3cret AZURE_USERNAME=c AZURE_CLIENT_ID=a AZURE_TENANT_ID=b",
        ];
        for given in cases {
            let error = resolved(given).unwrap_err();
            assert!(error.starts_with(given.split('=').next().unwrap()) && !error.contains("s3cret"), "{error}");
        }
    }
}
