# Turns the output of "docker-compose config" into the configuration of runc, as Docker does (moby, daemon/oci_linux.go).
# Docker's profiles for seccomp and AppArmor are missing.

def require(condition; problem): if condition then . else error("the stand-in for Docker does not know " + problem) end;

def keys_known: ["build", "cap_add", "cap_drop", "command", "entrypoint", "image", "logging", "network_mode", "networks",
  "pull_policy", "read_only", "restart", "security_opt", "stop_grace_period", "tmpfs", "user", "volumes"];

def bind($source; $target; $mode): {type: "bind", source: $source, destination: $target, options: ["rbind", $mode]};
def mount($type; $target; $options): {type: $type, source: $type, destination: $target, options: (["nosuid"] + $options)};

# ids turns UID:GID, or a name in the image's /etc/passwd, into two numbers.
def ids: . as $user
  | if test(":") then split(":")
    else first($passwd | splits("\n") | split(":") | select(.[0] == $user) | .[2:4]) // error("unable to find user \($user)")
    end
  | map(tonumber);

$image[0] as $image
| .services[]
| require(keys - keys_known == []; "the keys \(keys - keys_known)")
| require(.cap_drop == ["ALL"]; "its default capabilities")
| require(.command == null and .entrypoint == null; "other commands")
| (.user // $image.User | ids) as [$uid, $gid]
| (.cap_add // [] | map("CAP_" + .)) as $capabilities
| (.network_mode == "host") as $on_host
| {
  ociVersion: "1.0.2",
  root: {path: "root", readonly: (.read_only == true)},
  process: {
    args: ($image.Entrypoint + if $arguments[0] == [] then $image.Cmd else $arguments[0] end),
    env: (["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"] + $image.Env),
    cwd: "/",
    user: {uid: $uid, gid: $gid},
    # None is ambient or inheritable, so another user than root loses them all when the program starts.
    capabilities: {bounding: $capabilities, permitted: $capabilities, effective: $capabilities},
    noNewPrivileges: (.security_opt == ["no-new-privileges:true"])
  },
  mounts: [
    mount("proc"; "/proc"; ["noexec", "nodev"]),
    mount("tmpfs"; "/dev"; ["mode=755"]),
    mount("devpts"; "/dev/pts"; ["noexec", "newinstance", "ptmxmode=0666"]),
    mount("sysfs"; "/sys"; ["noexec", "nodev", "ro"]),
    bind("/etc/resolv.conf"; "/etc/resolv.conf"; "ro"),
    mount("tmpfs"; .tmpfs[]?; ["noexec", "nodev"]),
    (.volumes[] | bind(if .type == "bind" then .source else "\($volumes)/\(.source)" end; .target;
      if .read_only then "ro" else "rw" end))
  ],
  linux: {
    cgroupsPath: "leeward-\($group)",
    namespaces: (["pid", "ipc", "uts", "mount"] + if $on_host then [] else ["network"] end | map({type: .})),
    sysctl: (if $on_host then {} else {"net.ipv4.ip_unprivileged_port_start": "0"} end),
    readonlyPaths: ["/proc/sys"]
  }
}
