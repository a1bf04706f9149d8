//! An OIDC provider without a login page. It checks the client's secret, the redirect and PKCE, and
//! takes each grant once.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};

use base64::Engine;
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use tempfile::TempDir;
use thalweg_harness::TokenSigner;
use thalweg_harness::http::{Listener, Request, Response, Server};
use thalweg_tls::issuing::{Authority, always};
use thalweg_tls::{ClientCertificates, server_config};

use crate::cli::access::Secured;

type Fields = HashMap<String, String>;

pub struct StandIn {
    state: Arc<State>,
    folder: TempDir,
    server: Option<Server>,
}

struct State {
    issuer: String,
    signer: TokenSigner,
    /// By code or refresh token: the parameters of the login, and its claims.
    grants: Mutex<HashMap<String, (Fields, Value)>>,
}

fn fields(encoded: &str) -> Fields {
    form_urlencoded::parse(encoded.as_bytes()).into_owned().collect()
}

impl StandIn {
    pub fn start() -> Self {
        let authority = Authority::new("provider", always()).unwrap();
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("ca.pem"), &authority.pem().certificate).unwrap();
        std::fs::write(folder.path().join("secret"), "a:secret\n").unwrap();
        let identity =
            authority.issue_broker(&["127.0.0.1"], always()).unwrap().identity().unwrap();
        let tls = server_config(&identity, ClientCertificates::Ignored).unwrap();
        let listener = Listener::bind().unwrap();
        let issuer = format!("https://{}", listener.address);
        let state =
            Arc::new(State { issuer, signer: TokenSigner::new("a"), grants: Mutex::default() });
        let served = Arc::clone(&state);
        let server = listener.serve(Some(tls), move |request| served.respond(request));
        Self { state, folder, server: Some(server) }
    }

    pub fn stop(&mut self) {
        self.server.take().unwrap();
    }

    /// A broker that trusts this provider, with the topics `orders` and `salaries`. `analysts` may
    /// read `orders`.
    pub fn broker(&self) -> Secured {
        let folder = self.folder.path().display();
        let secured = Secured::start_with(&[
            "access.mode=enforce".to_owned(),
            "http_api=write".to_owned(),
            format!("oidc.issuer={}", self.state.issuer),
            format!("oidc.ca_file={folder}/ca.pem"),
            "oidc.groups_claim=groups".to_owned(),
            "oidc.console_client_id=console".to_owned(),
            format!("oidc.console_secret_file={folder}/secret"),
        ]);
        secured.run("topic create orders salaries").good();
        secured.run("user grant Group:analysts --read orders").good();
        secured
    }

    /// A token of the analyst `ada`, except for these claims.
    pub fn token(&self, changed: &Value) -> String {
        self.state.token(changed)
    }

    /// Stands for a person who logs in at `url`. Returns the path to which the browser is sent
    /// back.
    pub fn approve(&self, url: &str, mut claims: Value) -> String {
        let login = fields(url.strip_prefix(&format!("{}/login?", self.state.issuer)).unwrap());
        for (name, value) in
            [("tenant", "a"), ("client_id", "console"), ("scope", "openid profile email")]
        {
            assert_eq!(login[name], value);
        }
        claims.as_object_mut().unwrap().entry("nonce").or_insert(json!(login["nonce"]));
        let state = login["state"].clone();
        let code = self.state.grant(login, claims);
        format!("/login/callback?code={code}&state={state}&session_state=a")
    }

    /// Changes a claim of the tokens that renewals get.
    pub fn change(&self, claim: &str, value: &Value) {
        for (_, claims) in self.state.grants.lock().unwrap().values_mut() {
            claims[claim] = value.clone();
        }
    }

    pub fn revoke_all(&self) {
        self.state.grants.lock().unwrap().clear();
    }
}

impl State {
    fn respond(&self, request: &Request) -> Response {
        let issuer = &self.issuer;
        let body = match request.target.as_str() {
            "/keys" => json!({"keys": [self.signer.public_key()]}),
            "/token" => {
                let login = request.header("authorization").unwrap_or_default();
                let form = fields(str::from_utf8(&request.body).unwrap());
                self.tokens(login.strip_prefix("Basic "), &form)
            }
            _ => json!({
                "issuer": issuer,
                "jwks_uri": format!("{issuer}/keys"),
                "authorization_endpoint": format!("{issuer}/login?tenant=a"),
                "token_endpoint": format!("{issuer}/token"),
            }),
        };
        let status = if body["error"].is_null() { 200 } else { 400 };
        Response::text(status, body.to_string())
    }

    fn tokens(&self, client: Option<&str>, form: &Fields) -> Value {
        if client != Some(BASE64_STANDARD.encode("console:a%3Asecret").as_str()) {
            return json!({"error": "invalid_client"});
        }
        let is_renewal = form["grant_type"] == "refresh_token";
        let is_proven = |(login, _): &(Fields, Value)| {
            let challenge = BASE64_URL_SAFE_NO_PAD.encode(Sha256::digest(&form["code_verifier"]));
            login["code_challenge"] == challenge && login["redirect_uri"] == form["redirect_uri"]
        };
        let key = &form[if is_renewal { "refresh_token" } else { "code" }];
        let grant = self.grants.lock().unwrap().remove(key);
        match grant.filter(|grant| is_renewal || is_proven(grant)) {
            Some((login, claims)) => {
                let id_token = self.token(&claims);
                json!({"id_token": id_token, "refresh_token": self.grant(login, claims)})
            }
            None => json!({"error": "invalid_grant"}),
        }
    }

    fn grant(&self, login: Fields, claims: Value) -> String {
        let key = fastrand::u128(..).to_string();
        self.grants.lock().unwrap().insert(key.clone(), (login, claims));
        key
    }

    fn token(&self, changed: &Value) -> String {
        let mut claims = json!({
            "iss": self.issuer, "aud": "console", "sub": "ada", "groups": ["analysts"], "iat": 0, "exp": u32::MAX,
        });
        claims.as_object_mut().unwrap().extend(changed.as_object().unwrap().clone());
        self.signer.sign(&claims)
    }
}
