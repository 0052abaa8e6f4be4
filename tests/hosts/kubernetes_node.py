"""Kubernetes on one node, in the namespaces of isolation.py and the groups of control_groups.py."""

import dataclasses
import io
import json
import os
import resource
import secrets
import shutil
import tarfile
import tempfile
from hashlib import sha256
from pathlib import Path

import control_groups
import isolation
import network
from network import wait_for
from testlib import no_ipv6
from testlib.common import CACHE, skip

_CACHED = ("kube-apiserver", "kubectl", "helm", "etcd", "coredns", "containerd", "host-local")
_PAUSE_IMAGE = "localhost/pause:1"
# The kubelet would set these for the whole machine, unless it finds them set.
_KUBELET_SYSCTLS = {
    "vm/overcommit_memory": 1,
    "vm/panic_on_oom": 0,
    "kernel/panic": 10,
    "kernel/panic_on_oops": 1,
    "kernel/keys/root_maxkeys": 1_000_000,
    "kernel/keys/root_maxbytes": 25_000_000,
}
# As in the configuration that kubeadm gives CoreDNS.
_DNS_SECONDS = 30


@dataclasses.dataclass
class Addresses:
    node: str
    pods: str
    services: str
    loopback: str

    def endpoint(self, host, port):
        return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


_IPV4 = Addresses("10.88.0.1", "10.88.0.0/24", "10.96.0.0/24", "127.0.0.1")
NETWORKS = {"ipv4": _IPV4, "ipv6": Addresses("fd00:88::1", "fd00:88::/64", "fd00:96::/112", "::1"), "no-ipv6": _IPV4}


def require(kind):
    isolation.require()
    for name in _CACHED:
        if not (CACHE / name / "bin" / name).exists():
            skip(f"{name} is not installed; run tools/setup.sh long")
    for name in ("runc", "catatonit", "buildah"):
        isolation.require_program(name, name, "long")
    if shutil.disk_usage(tempfile.gettempdir()).total < 30 << 30:
        skip("the pods request scratch space, so the temporary folder must be on a disk of at least 30 GiB")
    if kind == "ipv6" and not Path("/proc/net/if_inet6").exists():
        skip("this machine has no IPv6")


def run(*command, **options):
    return network.run("app", *command, **options)


def kubectl(*arguments, **options):
    return run("kubectl", *arguments, **options)


def save_state():
    """Keeps what explains a failure beside the other logs."""
    if Path("/run/node/kubeconfig").exists():
        Path("kubernetes.log").write_text(network.attempt("app", "kubectl", "describe", "all").stdout)
        Path("events.log").write_text(network.attempt("app", "kubectl", "events").stdout)


def _protect_the_machine():
    """Of the kernel's settings, only those below net belong to these namespaces."""
    for folder in Path("/proc/sys").iterdir():
        if folder.name != "net":
            run("mount", "-n", "--bind", "-o", "ro", folder, folder)
    for name, value in _KUBELET_SYSCTLS.items():
        stand_in = Path("/run", name.replace("/", "."))
        stand_in.write_text(f"{value}\n")
        run("mount", "-n", "--bind", "-o", "ro", stand_in, f"/proc/sys/{name}")
    run("mount", "-n", "-t", "sysfs", "-o", "ro", "sysfs", "/sys")
    control_groups.mount_as_roots()
    run("mount", "-n", "-t", "tmpfs", "-o", "mode=755", "tmpfs", "/var/lib")
    Path("pod-logs").mkdir()
    run("mount", "-n", "--bind", "pod-logs", "/var/log")
    run("mount", "-n", "--make-rshared", "/")  # only with new peers, since unshare has made every mount private


def _archive(files):
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size, entry.mode = len(content), 0o755
            archive.addfile(entry, io.BytesIO(content))
    return buffer.getvalue()


def _write_pause_image(file):
    layer = _archive({"pause": Path(isolation.require_program("catatonit", "catatonit")).read_bytes()})
    config = {"os": "linux", "architecture": {"x86_64": "amd64", "aarch64": "arm64"}[os.uname().machine]}
    config["config"] = {"Entrypoint": ["/pause", "-P"]}
    config["rootfs"] = {"type": "layers", "diff_ids": [f"sha256:{sha256(layer).hexdigest()}"]}
    manifest = [{"Config": "config.json", "RepoTags": [_PAUSE_IMAGE], "Layers": ["layer.tar"]}]
    texts = {"config.json": json.dumps(config).encode(), "manifest.json": json.dumps(manifest).encode()}
    file.write_bytes(_archive(texts | {"layer.tar": layer}))


class Node:
    """The names below `example` resolve to the node. With "no-ipv6", its containers cannot create IPv6 sockets."""

    def __init__(self, kind):
        self.addresses, self._kind, self._state = NETWORKS[kind], kind, Path("/run/node")
        isolation.take_over(self.addresses.node)
        _protect_the_machine()
        self._state.mkdir()
        os.environ["PATH"] = ":".join([*(str(CACHE / name / "bin") for name in _CACHED[:-1]), os.environ["PATH"]])
        os.environ.update(HOME=str(self._state), KUBECONFIG=str(self._state / "kubeconfig"))
        for name in [name for name in os.environ if name.startswith(("HELM_", "XDG_", "CONTAINERD_", "KUBERNETES_"))]:
            del os.environ[name]
        self._kubeconfig = f"--kubeconfig={os.environ['KUBECONFIG']}"
        self._create_network()
        self._start_control_plane()
        self._start_runtime()
        self._start_kubelet()
        self._start_services()
        wait_for("the node", lambda: kubectl("wait", "--for=condition=Ready", "node/node", "--timeout=5s"))
        wait_for("the controllers", lambda: kubectl("get", "serviceaccount", "default"))

    def _write(self, name, text):
        (self._state / name).write_text(text if isinstance(text, str) else json.dumps(text))
        return self._state / name

    def _start(self, *command):
        network.start("app", command[0], *command)

    def _create_network(self):
        if Path("/proc/sys/net/ipv6").exists():
            setting = "accept_dad=0" if self._kind == "ipv6" else f"disable_ipv6={int(self._kind == 'no-ipv6')}"
            name, value = setting.split("=")
            for interfaces in ("all", "default"):
                Path("/proc/sys/net/ipv6/conf", interfaces, name).write_text(value)
        steps = ["link set lo up", "link add cni0 address 02:00:00:00:00:01 type bridge", "link set cni0 up"]
        steps.append(f"address add {self.addresses.node}/{self.addresses.pods.partition('/')[2]} dev cni0")
        # IPv6 uses no route of a bridge until one of its ports is up.
        steps += ["link add port up master cni0 type veth peer name peer", "link set peer up"]
        steps.append(f"route add {self.addresses.services} dev cni0")
        run("ip", "-batch", "-", input="".join(f"{step}\n" for step in steps))

    def _start_control_plane(self):
        at, token = self.addresses, secrets.token_hex(16)
        certificate, key = self._state / "api.pem", self._state / "api.key"
        request = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2", "-subj", "/CN=node"]
        run(*request, "-addext", f"subjectAltName=IP:{at.loopback}", "-keyout", key, "-out", certificate)
        server = f"--server=https://{at.endpoint(at.loopback, 6443)}"
        kubectl("config", "set-cluster", "node", server, f"--certificate-authority={certificate}")
        kubectl("config", "set-credentials", "admin", f"--token={token}")
        kubectl("config", "set-context", "node", "--cluster=node", "--user=admin")
        kubectl("config", "use-context", "node")
        self._start("etcd", f"--data-dir={self._state}/etcd")
        flags = ["--etcd-servers=http://127.0.0.1:2379", f"--service-cluster-ip-range={at.services}"]
        flags += [f"--token-auth-file={self._write('tokens', f'{token},admin,1,system:masters')}"]
        flags += [f"--bind-address={at.loopback}", f"--advertise-address={at.node}", "--endpoint-reconciler-type=none"]
        flags += [f"--tls-cert-file={certificate}", f"--tls-private-key-file={key}", "--service-account-issuer=test"]
        flags += [f"--service-account-key-file={certificate}", f"--service-account-signing-key-file={key}"]
        self._start("kube-apiserver", "--kubelet-preferred-address-types=InternalIP", *flags)
        wait_for("the API server", lambda: kubectl("get", "--raw", "/readyz"), interval=1)
        common = [self._kubeconfig, "--leader-elect=false", "--secure-port=0"]
        flags = [f"--service-account-private-key-file={key}", f"--root-ca-file={certificate}"]
        # On a busy machine, the node's heartbeat can be late.
        flags += ["--flex-volume-plugin-dir=/run/flex", "--node-monitor-grace-period=1h"]
        self._start("kube-controller-manager", *common, *flags)
        self._start("kube-scheduler", *common)

    def _start_runtime(self):
        addresses = {"type": "host-local", "subnet": self.addresses.pods, "routes": [{"dst": self.addresses.services}]}
        bridge = {"type": "bridge", "bridge": "cni0", "isGateway": True, "hairpinMode": True, "ipam": addresses}
        self._write("pods.conflist", {"cniVersion": "1.0.0", "name": "pods", "plugins": [bridge]})
        configuration = self._write(
            "containerd.toml",
            "version = 2\n"
            f'root = "{Path.cwd()}/data/containerd"\n'
            'disabled_plugins = ["io.containerd.internal.v1.opt"]\n'
            '[plugins."io.containerd.grpc.v1.cri"]\n'
            f'sandbox_image = "{_PAUSE_IMAGE}"\n'
            # No container is better protected from the OOM killer than the rest of the machine.
            "restrict_oom_score_adj = true\n"
            f'cni = {{bin_dir = "{CACHE}/host-local/bin", conf_dir = "{self._state}"}}\n',
        )
        prefix = no_ipv6.PREFIX if self._kind == "no-ipv6" else []
        network.start("app", "containerd", *prefix, "containerd", "--config", configuration)
        wait_for("containerd", lambda: run("ctr", "version"))
        _write_pause_image(self._state / "pause.tar")
        self.ctr("images", "import", self._state / "pause.tar")

    def _start_kubelet(self):
        configuration = {
            "apiVersion": "kubelet.config.k8s.io/v1beta1",
            "kind": "KubeletConfiguration",
            "protectKernelDefaults": True,
            "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
            "authorization": {"mode": "AlwaysAllow"},
            "clusterDNS": [self.addresses.node],
            "clusterDomain": "cluster.local",
            "cgroupDriver": "cgroupfs",
            "oomScoreAdj": 0,
            "maxOpenFiles": resource.getrlimit(resource.RLIMIT_NOFILE)[1],
            "makeIPTablesUtilChains": False,
            "volumePluginDir": "/run/flex",
            "failSwapOn": False,
            "evictionHard": dict.fromkeys(["memory.available", "nodefs.available", "imagefs.available"], "0%"),
            "imageGCHighThresholdPercent": 100,
        }
        # The pods' scratch space is on a disk, since it would otherwise count as their memory.
        flags = [f"--config={self._write('kubelet.yaml', configuration)}", f"--root-dir={Path.cwd()}/data/kubelet"]
        self._start("kubelet", self._kubeconfig, "--hostname-override=node", f"--node-ip={self.addresses.node}", *flags)
        wait_for("the kubelet", lambda: kubectl("get", "node/node", "-o=jsonpath={.status.addresses}"), interval=1)

    def _start_services(self):
        flags = ["--proxy-mode=nftables", f"--cluster-cidr={self.addresses.pods}", "--conntrack-max-per-core=0"]
        self._start("kube-proxy", self._kubeconfig, "--hostname-override=node", "--oom-score-adj=0", *flags)
        plugins = [f"bind {self.addresses.node}", "errors", f"cache {_DNS_SECONDS}"]
        plugins.append(f"hosts /dev/null example {{\n{self.addresses.node} db.example s3.example\n}}")
        plugins.append(f"kubernetes cluster.local {{\nkubeconfig {self._state}/kubeconfig node\nttl {_DNS_SECONDS}\n}}")
        self._start("coredns", "-conf", self._write("Corefile", "\n".join([". {", *plugins, "}\n"])))

    def ctr(self, *arguments):
        return run("ctr", "--namespace=k8s.io", *arguments)

    def add_image(self, archive, name):
        """Makes an image of packaging/pack.sh available under this name."""
        with tarfile.open(archive) as files:
            tag = json.load(files.extractfile("manifest.json"))[0]["RepoTags"][0]
        self.ctr("images", "import", archive)
        self.ctr("images", "tag", tag, name)
