//! Runs the container of a pod as the kubelet would: with its arguments, variables, volumes and
//! user, in a root folder that has only the binary and its libraries.

use std::collections::BTreeMap;
use std::fs::{self, File, Permissions};
use std::os::unix::fs::{PermissionsExt, chown};
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;
use thalweg_harness::{STEP_TIMEOUT, built, http};
use thalweg_launcher::process::Process;

use super::chart::{items, text};
use crate::cluster::namespaces::{PodLink, bind};

/// The entry point and the variables of deploy/image/Dockerfile.
pub const ENTRY_POINT: &str = "/usr/bin/thalweg";
const IMAGE_VARIABLES: [(&str, &str); 3] =
    [("PATH", "/usr/bin"), ("HOME", "/var/lib/thalweg"), ("THALWEG_CONTAINER", "true")];

/// The content of each key of each Secret.
pub type Secrets = BTreeMap<(String, String), Vec<u8>>;

pub struct Pod {
    /// The template, with the name and labels that Kubernetes adds.
    pub object: Value,
    pub link: PodLink,
    folder: PathBuf,
}

impl Pod {
    /// Prepares the root folder below `folder`. A volume that the pod does not describe is its
    /// claim, the folder `claim`.
    pub fn create(
        object: Value,
        link: PodLink,
        folder: &Path,
        secrets: &Secrets,
        claim: &Path,
    ) -> Self {
        let folder =
            folder.join(format!("{}-at-{}", text(&object["metadata"]["name"]), link.address()));
        let pod = Self { object, link, folder };
        let shared = ["/lib", "/lib64", "/usr/lib", "/usr/lib64", "/proc", "/etc/hosts"];
        for path in shared.into_iter().filter(|path| Path::new(path).exists()) {
            bind(Path::new(path), &pod.path(path), "ro");
        }
        bind(&built("thalweg"), &pod.path(ENTRY_POINT), "ro");
        for mount in items(&pod.container()["volumeMounts"]) {
            let target = pod.path(text(&mount["mountPath"]));
            let mut volumes = items(&pod.object["spec"]["volumes"]).iter();
            if let Some(volume) = volumes.find(|volume| volume["name"] == mount["name"]) {
                pod.project(&volume["projected"], &target, secrets);
            } else {
                fs::create_dir_all(claim.join("lost+found")).unwrap();
                pod.give_to_group(claim, 0o2775);
                bind(claim, &target, "rw");
            }
        }
        pod
    }

    /// Starts the container. Kubernetes replaces variables in its arguments.
    pub fn start(&self) -> Process {
        let variables = self.variables();
        let expand = |arg: &Value| {
            let replace = |arg: String, (name, value): &(&str, String)| {
                arg.replace(&format!("$({name})"), value)
            };
            variables.iter().fold(text(arg).to_owned(), replace)
        };
        let args: Vec<_> = items(&self.container()["args"]).iter().map(expand).collect();
        self.spawn(self.exec(&[ENTRY_POINT]).args(args), "container")
    }

    /// The command that runs before a stop. Kubernetes replaces no variables in it.
    pub fn pre_stop(&self) -> Vec<&str> {
        items(&self.container()["lifecycle"]["preStop"]["exec"]["command"])
            .iter()
            .map(text)
            .collect()
    }

    /// A command in the container, as with `kubectl exec`.
    pub fn exec(&self, words: &[&str]) -> Command {
        let root = self.path("/");
        let ids = &self.object["spec"]["securityContext"];
        let mut command = Command::new("nsenter");
        command.arg(format!("--net={}", self.link.namespace()));
        command.args(["root", "wd"].map(|option| format!("--{option}={}", root.display())));
        command.arg(format!("--setuid={}", ids["runAsUser"]));
        command.arg(format!("--setgid={}", ids["runAsGroup"]));
        command.args(words).env_clear().envs(IMAGE_VARIABLES).envs(self.variables());
        // The test's folder, which has the claims, may be on a tmpfs.
        command.env("THALWEG_WITHOUT_VOLUME", "true");
        command
    }

    /// Starts a command whose output becomes the log of this name.
    pub fn spawn(&self, command: &mut Command, log: &str) -> Process {
        let log = File::create(self.folder.join(format!("{log}.log"))).unwrap();
        Process::spawn(command.stdout(log.try_clone().unwrap()).stderr(log)).unwrap()
    }

    pub fn log(&self, name: &str) -> String {
        fs::read_to_string(self.folder.join(format!("{name}.log"))).unwrap()
    }

    /// Sends the request of a probe, such as `readinessProbe`.
    pub async fn probe(&self, kind: &str) -> Result<(), String> {
        let request = &self.container()[kind]["httpGet"];
        let address = format!("{}:{}", self.link.address(), self.port(&request["port"]));
        match tokio::time::timeout(STEP_TIMEOUT, http::get(&address, text(&request["path"]))).await
        {
            Ok(Ok((200, _))) => Ok(()),
            other => Err(format!("{kind}: {other:?}\n{}", self.log("container"))),
        }
    }

    /// The number of the container's port with this name.
    pub fn port(&self, name: &Value) -> &Value {
        let mut ports = items(&self.container()["ports"]).iter();
        &ports.find(|port| port["name"] == *name).unwrap()["containerPort"]
    }

    fn container(&self) -> &Value {
        &self.object["spec"]["containers"][0]
    }

    /// The place of a path of the container on this machine.
    fn path(&self, inside: &str) -> PathBuf {
        self.folder.join("root").join(inside.trim_start_matches('/'))
    }

    fn variables(&self) -> Vec<(&str, String)> {
        let value = |variable: &Value| match variable["value"].as_str() {
            Some(value) => value.to_owned(),
            None => self.field(&variable["valueFrom"]["fieldRef"]),
        };
        items(&self.container()["env"]).iter().map(|it| (text(&it["name"]), value(it))).collect()
    }

    /// A field of the pod. A missing label is empty.
    fn field(&self, reference: &Value) -> String {
        let path = text(&reference["fieldPath"]);
        let (path, key) =
            path.strip_suffix("']").and_then(|it| it.split_once("['")).unwrap_or((path, ""));
        let field = self.object.pointer(&format!("/{}", path.replace('.', "/"))).unwrap();
        if key.is_empty() { text(field) } else { field[key].as_str().unwrap_or_default() }
            .to_owned()
    }

    fn project(&self, volume: &Value, target: &Path, secrets: &Secrets) {
        fs::create_dir_all(target).unwrap();
        let write = |item: &Value, content: &[u8]| {
            let file = target.join(text(&item["path"]));
            fs::write(&file, content).unwrap();
            self.give_to_group(&file, volume["defaultMode"].as_u64().unwrap().try_into().unwrap());
        };
        for source in items(&volume["sources"]) {
            for item in items(&source["downwardAPI"]["items"]) {
                write(item, self.field(&item["fieldRef"]).as_bytes());
            }
            for item in items(&source["secret"]["items"]) {
                let key =
                    (text(&source["secret"]["name"]).to_owned(), text(&item["key"]).to_owned());
                match secrets.get(&key) {
                    Some(content) => write(item, content),
                    None => assert_eq!(source["secret"]["optional"], true, "no Secret has {key:?}"),
                }
            }
        }
    }

    /// The files of a volume belong to root, and to the pod's `fsGroup`.
    fn give_to_group(&self, path: &Path, mode: u32) {
        let group = self.object["spec"]["securityContext"]["fsGroup"].as_u64().unwrap();
        chown(path, None, Some(group.try_into().unwrap())).unwrap();
        fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
    }
}
