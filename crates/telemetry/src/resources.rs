//! The memory and the file descriptors that this process may use.

use std::{fs, path::Path};

use rustix::process::{Resource, getrlimit};

/// The machine's memory, or the lowest limit of the process's cgroup and its ancestors, in bytes.
pub fn memory_limit() -> u64 {
    let info = rustix::system::sysinfo();
    let machine = info.totalram.saturating_mul(u64::from(info.mem_unit));
    let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    cgroup_limit(Path::new("/sys/fs/cgroup"), &groups).map_or(machine, |limit| limit.min(machine))
}

/// The number of file descriptors that the process may have open.
pub fn file_limit() -> u64 {
    getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX)
}

/// `groups` has the lines of `/proc/self/cgroup`. A machine can have both versions of cgroups at once.
fn cgroup_limit(mount: &Path, groups: &str) -> Option<u64> {
    let limit_of = |line: &str| {
        let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
        let (root, file) = match controllers {
            "" => (mount.to_owned(), "memory.max"),
            _ if controllers.split(',').any(|name| name == "memory") => (mount.join("memory"), "memory.limit_in_bytes"),
            _ => return None,
        };
        // A container can have its own group mounted as the root, where `path` does not exist. "max" is no number.
        let read = |group: &Path| fs::read_to_string(root.join(group).join(file)).ok()?.trim().parse::<u64>().ok();
        Path::new(path.trim_start_matches('/')).ancestors().filter_map(read).min()
    };
    groups.lines().filter_map(limit_of).min()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limit(groups: &str, files: &[(&str, &str)]) -> Option<u64> {
        let mount = tempfile::tempdir().unwrap();
        for (path, text) in files {
            let path = mount.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, format!("{text}\n")).unwrap();
        }
        cgroup_limit(mount.path(), groups)
    }

    #[test]
    fn the_lowest_limit_of_a_cgroup_and_its_ancestors_counts() {
        assert_eq!(limit("0::/\n", &[("memory.max", "700")]), Some(700));
        assert_eq!(limit("0::/\n", &[("memory.max", "max")]), None);
        assert_eq!(limit("", &[]), None);
        let nested = [("a/memory.max", "500"), ("a/b/memory.max", "900"), ("a/b/c:d/memory.max", "max")];
        assert_eq!(limit("0::/a/b/c:d\n", &nested), Some(500));
        assert_eq!(limit("0::/other\n", &nested), None);
    }

    #[test]
    fn version_1_counts_beside_version_2() {
        let groups = "5:cpu,cpuacct:/x\n4:memory:/docker/7f\n0::/docker/7f\n";
        assert_eq!(limit(groups, &[("memory/memory.limit_in_bytes", "300")]), Some(300));
        let unlimited = ("memory/memory.limit_in_bytes", "9223372036854771712");
        assert_eq!(limit(groups, &[unlimited, ("memory/docker/7f/memory.limit_in_bytes", "200")]), Some(200));
    }
}
