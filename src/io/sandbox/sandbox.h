/* sandbox.h - confines a process to the system calls (seccomp) and the files (Landlock) that its role needs.
 *
 * A sandbox cannot be left or widened, and all later threads and children inherit it. docs/reference/isolation.md
 * describes the rules. */
#ifndef ROOST_SANDBOX_SANDBOX_H
#define ROOST_SANDBOX_SANDBOX_H

#include "config.h"

/* Confines this process as ROLE, a row of sandbox_roles.c, if C sets `sandbox`. The process must have only one thread,
 * because Landlock restricts only the caller. A mechanism that the kernel lacks is logged, and is not a failure. */
bool sandbox_enter(const char *role, const struct config *c, struct fault *why);
/* The same for a role without a configuration, which may also write below DIRECTORY. */
bool sandbox_enter_with_directory(const char *role, const char *directory, struct fault *why);

/* For a reload: logs the paths of C that are outside the sandbox. False with WHY if one of them is new. */
bool sandbox_check_config(const struct config *c, struct fault *why);
/* Adds the member "sandbox" if this process has entered one. Any thread. */
void sandbox_json(struct buffer *to);

/* The rules for a child. */
struct sandbox {
	int ruleset;          /* of Landlock, or -1 */
	struct buffer filter; /* of seccomp, or empty */
};

/* Prepares ROLE's rules for the mechanisms that confine this process, which may be none. The caller calls
 * sandbox_fini(), also after a failure. Any thread. */
bool sandbox_prepare(struct sandbox *s, const char *role, const struct config *c, struct fault *why);
/* Confines the calling thread, which can then gain no privileges. It only makes system calls, so it is safe after
 * vfork(). False with errno. */
bool sandbox_apply(const struct sandbox *s);
void sandbox_fini(struct sandbox *s);

#endif
