/* sandbox_private.h - the table of roles, and its translation into the kernel's rules. */
#ifndef ROOST_SANDBOX_PRIVATE_H
#define ROOST_SANDBOX_PRIVATE_H

#include <sys/types.h>

#include "arena.h"
#include "sandbox.h"

/* Groups of system calls, beyond those that every program needs. */
enum sandbox_calls {
	CALLS_NETWORK = 1,
	CALLS_STORAGE = 2,
	CALLS_PROGRAMS = 4,
	CALLS_ACCOUNTS = 8,
};

/* A rule belongs to an inode. For anything that can be replaced, it therefore covers the directory above. */
enum sandbox_use {
	USE_READ,       /* a directory, or a file that stays */
	USE_FILE,       /* is read, and may be replaced */
	USE_WRITE,      /* a directory, or a device */
	USE_STATE,      /* a directory that is written, and is created if it is missing */
	USE_STORAGE,    /* a directory that is written, and may be created or mounted later */
	USE_SOCKET,     /* at which the process listens */
	USE_SOCKET_DIR, /* a directory in which it listens */
	SANDBOX_USES
};

struct sandbox_role {
	const char *name;
	unsigned calls;
	bool is_daemon;   /* it reloads its configuration, and needs temporary files */
	bool is_isolated; /* it may signal only its own children */
	bool has_launcher, has_successors;
	/* Words: a path, a $VARIABLE with a list of paths, a key or family with one path, or a +key among whose words
	 * are absolute paths. */
	const char *paths[SANDBOX_USES];
};

struct sandbox_path {
	struct sandbox_path *next;
	const char *path;
	const char *key; /* that names it, or NULL */
	enum sandbox_use use;
};

/* A rule that the kernel has accepted. */
struct sandbox_rule {
	struct sandbox_rule *next;
	dev_t device;
	ino_t inode;
	uint64_t rights;
};

struct sandbox_paths {
	struct arena arena; /* holds both lists */
	struct sandbox_path *first;
	struct sandbox_rule *rules;
};

/* sandbox_roles.c. An unknown NAME is a bug. C may be NULL if the role has no keys. */
const struct sandbox_role *sandbox_role_named(const char *name);
void sandbox_add_role_paths(struct sandbox_paths *to, const struct sandbox_role *role, const struct config *c);
void sandbox_add_path(struct sandbox_paths *to, const char *key, struct bytes path, enum sandbox_use use);

/* sandbox_files.c. The version of the kernel's Landlock; 0 with WHY if it cannot be used. */
unsigned sandbox_landlock_version(struct fault *why);
/* Returns a ruleset that allows those of PATHS that exist, and records its rules there. -1 with WHY. */
int sandbox_make_ruleset(struct sandbox_paths *paths, unsigned version, bool is_isolated, struct fault *why);
bool sandbox_rules_cover(const struct sandbox_rule *rules, const struct sandbox_path *p);

/* sandbox_calls.c */
bool sandbox_has_seccomp(struct fault *why);
bool sandbox_make_filter(unsigned calls, struct buffer *to, struct fault *why);

#endif
