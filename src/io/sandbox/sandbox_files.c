/* sandbox_files.c - turns paths into Landlock's rules. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <linux/landlock.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "file.h"
#include "mounts.h"
#include "sandbox_private.h"

/* The system's headers may be older than its kernel. */
#define VERSION_WITH_REFER 2
#define FS_REFER (1ull << 13)
#define VERSION_WITH_TRUNCATE 3
#define FS_TRUNCATE (1ull << 14)
#define VERSION_WITH_SCOPES 6
#define SCOPE_SIGNAL (1ull << 1)

/* Executing is not restricted separately, because the loader can run any file that it may read. */
#define FS_READING (LANDLOCK_ACCESS_FS_READ_FILE | LANDLOCK_ACCESS_FS_READ_DIR)
#define FS_LISTENING (LANDLOCK_ACCESS_FS_MAKE_SOCK | LANDLOCK_ACCESS_FS_REMOVE_FILE)
#define FS_WRITING \
	(FS_READING | FS_LISTENING | LANDLOCK_ACCESS_FS_WRITE_FILE | LANDLOCK_ACCESS_FS_REMOVE_DIR | \
	 LANDLOCK_ACCESS_FS_MAKE_DIR | LANDLOCK_ACCESS_FS_MAKE_REG | LANDLOCK_ACCESS_FS_MAKE_SYM | FS_REFER | \
	 FS_TRUNCATE)
#define FS_NEVER (LANDLOCK_ACCESS_FS_MAKE_CHAR | LANDLOCK_ACCESS_FS_MAKE_BLOCK | LANDLOCK_ACCESS_FS_MAKE_FIFO)
#define FS_ON_FILES (LANDLOCK_ACCESS_FS_READ_FILE | LANDLOCK_ACCESS_FS_WRITE_FILE | FS_TRUNCATE)

static const uint64_t rights_of_use[SANDBOX_USES] = {
	[USE_READ] = FS_READING,         [USE_FILE] = FS_READING,    [USE_WRITE] = FS_WRITING,
	[USE_STATE] = FS_WRITING,        [USE_STORAGE] = FS_WRITING, [USE_SOCKET] = FS_LISTENING,
	[USE_SOCKET_DIR] = FS_LISTENING,
};

struct ruleset {
	int fd;
	uint64_t handled;
	struct sandbox_paths *paths;
};

unsigned sandbox_landlock_version(struct fault *why)
{
	const long version = syscall(SYS_landlock_create_ruleset, NULL, 0L, (long)LANDLOCK_CREATE_RULESET_VERSION);

	if (version >= VERSION_WITH_REFER)
		return (unsigned)version;
	if (version < 0)
		(void)fault_errno(why, FAULT_OPERATOR, errno, "Landlock is not available");
	else /* it forbids moving any file to another directory */
		(void)fault_set(why, FAULT_OPERATOR, "Landlock is too old before Linux 5.19");
	return 0;
}

/* A path that cannot be opened gets no rule, and its user reports the error. Pipes and files in memory need none. */
static bool allow_inode(const struct ruleset *r, const char *path, uint64_t rights, struct fault *why)
{
	int fd = open(path, O_PATH | O_CLOEXEC);
	struct landlock_path_beneath_attr beneath = { rights & r->handled, fd };
	struct stat st;
	bool ok = true;

	if (fd >= 0 && fstat(fd, &st) == 0) {
		struct sandbox_rule *rule = arena_alloc(&r->paths->arena, sizeof(*rule));

		*rule = (struct sandbox_rule){ r->paths->rules, st.st_dev, st.st_ino, rights };
		r->paths->rules = rule;
		if (!S_ISDIR(st.st_mode))
			beneath.allowed_access &= FS_ON_FILES;
		ok = beneath.allowed_access == 0 ||
		     syscall(SYS_landlock_add_rule, r->fd, LANDLOCK_RULE_PATH_BENEATH, &beneath, 0) == 0 ||
		     errno == EBADFD || fault_errno(why, FAULT_OPERATOR, errno, "the sandbox cannot allow %s", path);
	}
	file_close(&fd);
	return ok;
}

/* A rule for the root would allow everything. */
static bool allow_parent(const struct ruleset *r, const char *path, enum sandbox_use use, struct fault *why)
{
	const char *parent = dirname(arena_str(&r->paths->arena, bytes_of(path)));
	char real[PATH_MAX];

	if (use == USE_STORAGE)
		path_resolve_nearest(parent, real);
	else if (realpath(parent, real) == NULL)
		return true;
	return allow_inode(r, strcmp(real, "/") != 0 ? real : path, rights_of_use[use], why);
}

static bool contains_path_of_use(const struct ruleset *r, const char *dir, enum sandbox_use use)
{
	char real[PATH_MAX];

	for (const struct sandbox_path *p = r->paths->first; p != NULL; p = p->next) {
		if (p->use == use && realpath(p->path, real) != NULL && path_is_within(real, dir))
			return true;
	}
	return false;
}

/* Landlock ignores the rule of a directory that a mount hides, and an unmount ends the rules on its disk. Only a rule
 * above the mount point lasts. It must not expose the system, the configuration or other daemons' state. A disk with
 * this daemon's own state stays mounted, and needs none. */
static bool allow_above_mount(const struct ruleset *r, const char *point, struct fault *why)
{
	const char *above = dirname(arena_str(&r->paths->arena, bytes_of(point)));

	if (path_is_within("/var/lib/roost", above) || path_is_within("/var/spool/roost", above) ||
	    contains_path_of_use(r, above, USE_READ) || contains_path_of_use(r, above, USE_FILE) ||
	    contains_path_of_use(r, point, USE_STATE))
		return true;
	return allow_inode(r, above, FS_WRITING, why);
}

static bool is_vacant_directory(const char *path)
{
	DIR *dir = opendir(path);
	unsigned count = 0;

	if (dir == NULL)
		return errno == EACCES; /* operators lock mount points with mode 0 */
	while (count <= 2 && readdir(dir) != NULL)
		count++;
	(void)closedir(dir);
	return count <= 2;
}

static bool allow_later_mounts(const struct ruleset *r, const char *path, struct fault *why)
{
	char real[PATH_MAX], point[PATH_MAX];

	path_resolve_nearest(path, real);
	return (!is_vacant_directory(real) || allow_above_mount(r, real, why)) &&
	       (!mount_point_of(MOUNTS_PRESENT, real, point) || allow_above_mount(r, point, why)) &&
	       (!mount_point_planned(real, point) || allow_above_mount(r, point, why));
}

/* An ACME client renews a certificate by pointing a link at a new file beside the old one. */
static bool allow_path(const struct ruleset *r, const struct sandbox_path *p, struct fault *why)
{
	char real[PATH_MAX];

	if (p->use == USE_READ || p->use == USE_WRITE || p->use == USE_STATE || p->use == USE_SOCKET_DIR)
		return allow_inode(r, p->path, rights_of_use[p->use], why);
	if (p->use == USE_STORAGE && strcmp(p->key, "login_socket") != 0 && !allow_later_mounts(r, p->path, why))
		return false;
	return allow_parent(r, p->path, p->use, why) &&
	       (realpath(p->path, real) == NULL || allow_parent(r, real, p->use, why));
}

int sandbox_make_ruleset(struct sandbox_paths *paths, unsigned version, bool is_isolated, struct fault *why)
{
	const struct {
		uint64_t files, network, scopes;
	} handled = { .files = (FS_WRITING | FS_NEVER) & ~(version < VERSION_WITH_TRUNCATE ? FS_TRUNCATE : 0),
		      .scopes = is_isolated && version >= VERSION_WITH_SCOPES ? SCOPE_SIGNAL : 0 };
	struct ruleset r = { (int)syscall(SYS_landlock_create_ruleset, &handled, sizeof(handled), 0L), handled.files,
		             paths };

	if (r.fd < 0)
		(void)fault_errno(why, FAULT_OPERATOR, errno, "cannot create the sandbox");
	for (const struct sandbox_path *p = paths->first; p != NULL && r.fd >= 0; p = p->next) {
		if (!allow_path(&r, p, why))
			file_close(&r.fd);
	}
	return r.fd;
}

bool sandbox_rules_cover(const struct sandbox_rule *rules, const struct sandbox_path *p)
{
	uint64_t missing = rights_of_use[p->use];
	char real[PATH_MAX];
	struct stat st;

	path_resolve_nearest(p->path, real);
	for (char *path = real; stat(path, &st) == 0; path = dirname(path)) {
		for (const struct sandbox_rule *r = rules; r != NULL; r = r->next) {
			if (r->device == st.st_dev && r->inode == st.st_ino)
				missing &= ~r->rights;
		}
		if (strcmp(path, "/") == 0)
			break;
	}
	return missing == 0;
}
