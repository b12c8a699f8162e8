/* sandbox.c - enters the sandbox, and keeps its rules for reloads and the status. */
#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "file.h"
#include "json.h"
#include "launcher.h"
#include "log.h"
#include "sandbox_private.h"

/* It does not change once the process has a second thread. */
static struct {
	const struct sandbox_role *role; /* NULL: there is no sandbox */
	struct sandbox_paths paths;
	unsigned landlock; /* its version; 0: it is not in force */
	bool has_seccomp;
	const char *missing; /* or NULL */
} confinement;

static bool prepare_rules(struct sandbox *s, const struct sandbox_role *role, struct sandbox_paths *paths,
                          struct fault *why)
{
	*s = (struct sandbox){ .ruleset = -1 };
	if (confinement.landlock > 0 &&
	    (s->ruleset = sandbox_make_ruleset(paths, confinement.landlock, role->is_isolated, why)) < 0)
		return false;
	return !confinement.has_seccomp || sandbox_make_filter(role->calls, &s->filter, why);
}

bool sandbox_prepare(struct sandbox *s, const char *role, const struct config *c, struct fault *why)
{
	const struct sandbox_role *row = sandbox_role_named(role);
	struct sandbox_paths paths = { 0 };
	bool ok;

	sandbox_add_role_paths(&paths, row, c);
	ok = prepare_rules(s, row, &paths, why);
	arena_fini(&paths.arena);
	return ok;
}

bool sandbox_apply(const struct sandbox *s)
{
	const struct sock_fprog filter = { (unsigned short)(s->filter.n / sizeof(struct sock_filter)),
		                           (void *)s->filter.p };

	return prctl(PR_SET_NO_NEW_PRIVS, 1L, 0L, 0L, 0L) == 0 &&
	       (s->ruleset < 0 || syscall(SYS_landlock_restrict_self, s->ruleset, 0) == 0) &&
	       (filter.len == 0 || prctl(PR_SET_SECCOMP, (long)SECCOMP_MODE_FILTER, &filter, 0L, 0L) == 0);
}

void sandbox_fini(struct sandbox *s)
{
	file_close(&s->ruleset);
	buffer_fini(&s->filter);
}

/* Allows a directory of this role and account in PARENT, and sets VARIABLE to it. Its name is fixed, so that restarts
 * leave only one behind, unless another user has taken that name. */
static bool allow_temporary(const char *variable, const char *parent)
{
	struct arena *a = &confinement.paths.arena;
	char *path = arena_printf(a, "%s/roost-%s.%u", parent, confinement.role->name, (unsigned)geteuid());
	struct stat st;
	int fd;

	(void)mkdir(path, 0700);
	if (lstat(path, &st) != 0 || !S_ISDIR(st.st_mode) || st.st_uid != geteuid() || access(path, W_OK) != 0)
		path = mkdtemp(arena_printf(a, "%s.XXXXXX", path));
	if (path == NULL || (fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)) < 0)
		return false;
	(void)flock(fd, LOCK_SH | LOCK_NB); /* until the process ends, so that systemd-tmpfiles does not remove it */
	sandbox_add_path(&confinement.paths, NULL, bytes_of(path), USE_WRITE);
	return setenv(variable, path, 1) == 0;
}

/* Only a directory that exists can get a rule. The daemon reports one that it needs and cannot create. */
static void create_own_directories(void)
{
	const char *given = getenv("TMPDIR");

	for (const struct sandbox_path *p = confinement.paths.first; p != NULL; p = p->next) {
		if (p->use == USE_STATE)
			(void)file_make_dirs(p->path, 0700, &(struct fault){ 0 });
	}
	(void)allow_temporary("MEMORY_TMPDIR", "/dev/shm");
	if (!allow_temporary("TMPDIR", given != NULL && given[0] != '\0' ? given : "/var/tmp") &&
	    !allow_temporary("TMPDIR", "/tmp"))
		(void)allow_temporary("TMPDIR", "/dev/shm");
}

static void note_missing(const struct fault *why)
{
	struct arena *a = &confinement.paths.arena;

	log_event(LOG_WARNING, "sandbox.mechanism.missing", LOG_FAULT(why));
	confinement.missing = confinement.missing == NULL ? arena_str(a, bytes_of(why->what))
	                                                  : arena_printf(a, "%s; %s", confinement.missing, why->what);
}

static bool confine_process(const struct sandbox_role *role, const struct config *c, struct fault *why)
{
	struct sandbox s;
	bool ok;

	if (role->has_launcher && !launcher_start(c, role->has_successors, why))
		return false;
	confinement.role = role;
	if ((confinement.landlock = sandbox_landlock_version(why)) == 0)
		note_missing(why);
	if (!(confinement.has_seccomp = sandbox_has_seccomp(why)))
		note_missing(why);
	sandbox_add_role_paths(&confinement.paths, role, c);
	if (role->is_daemon && confinement.landlock > 0)
		create_own_directories();
	ok = prepare_rules(&s, role, &confinement.paths, why) &&
	     (sandbox_apply(&s) || fault_errno(why, FAULT_OPERATOR, errno, "cannot enter the sandbox"));
	sandbox_fini(&s);
	return ok;
}

bool sandbox_enter(const char *role, const struct config *c, struct fault *why)
{
	return !config_switch(c, "sandbox") || confine_process(sandbox_role_named(role), c, why);
}

bool sandbox_enter_with_directory(const char *role, const char *directory, struct fault *why)
{
	sandbox_add_path(&confinement.paths, NULL, bytes_of(directory), USE_WRITE);
	return confine_process(sandbox_role_named(role), NULL, why);
}

static bool was_named_at_start(const struct sandbox_path *p)
{
	const struct sandbox_path *old = confinement.paths.first;

	while (old != NULL && (old->use != p->use || strcmp(old->path, p->path) != 0))
		old = old->next;
	return old != NULL;
}

/* An old path that now leads elsewhere is no reason to refuse other changes. */
bool sandbox_check_config(const struct config *c, struct fault *why)
{
	struct sandbox_paths named = { 0 };
	bool ok = true;

	if (confinement.landlock > 0)
		sandbox_add_role_paths(&named, confinement.role, c);
	for (const struct sandbox_path *p = named.first; ok && p != NULL; p = p->next) {
		if (p->key == NULL || sandbox_rules_cover(confinement.paths.rules, p))
			continue;
		if (!was_named_at_start(p))
			ok = config_fault(c, p->key, why, "%s is outside the sandbox of the running daemon", p->path);
		if (access(p->path, F_OK) == 0)
			log_event(LOG_WARNING, "sandbox.path.outside", LOG_STR("key", p->key), LOG_STR("path", p->path),
			          LOG_STR("hint", "restart the daemon"));
	}
	arena_fini(&named.arena);
	return ok;
}

void sandbox_json(struct buffer *to)
{
	if (confinement.role == NULL)
		return;
	json_key(to, "sandbox");
	buffer_add_u8(to, '{');
	json_key_bool(to, "seccomp", confinement.has_seccomp);
	json_key_u64(to, "landlock", confinement.landlock);
	if (confinement.missing != NULL)
		json_key_string(to, "missing", bytes_of(confinement.missing));
	if (launcher_is_lost())
		json_key_bool(to, "launcher_lost", true);
	buffer_add_u8(to, '}');
}
