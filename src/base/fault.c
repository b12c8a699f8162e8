/* fault.c - the one line of text that says what is wrong. */
#include "fault.h"

#include <errno.h>
#include <pwd.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "alloc.h"
#include "cause.h"

static void clean(char *s)
{
	for (; *s != '\0'; s++) {
		if ((unsigned char)*s < ' ' || *s == 0x7f)
			*s = '?';
	}
}

bool fault_set(struct fault *f, enum fault_kind kind, const char *fmt, ...)
{
	va_list ap;

	if (f == NULL)
		return false;
	f->kind = kind;
	f->code = 0;
	f->cause = 0;
	va_start(ap, fmt);
	(void)vsnprintf(f->what, sizeof(f->what), fmt, ap);
	va_end(ap);
	clean(f->what);
	return false;
}

static void write_access_cure(char *to, size_t size)
{
	struct passwd entry, *user = NULL;
	char room[1024];

	(void)getpwuid_r(geteuid(), &entry, room, sizeof(room), &user);
	(void)snprintf(to, size, "; give the user %.32s access to it and the directories above it (chown, chmod)",
	               user != NULL ? user->pw_name : "of this process");
}

/* For errors that have the same cure wherever they are met. */
static void add_errno_cure(struct fault *f, int err)
{
	char *end = f->what + strlen(f->what);
	size_t left = sizeof(f->what) - strlen(f->what);

	if (err == EACCES)
		write_access_cure(end, left);
	else if (err == ENOSPC || err == EDQUOT)
		(void)snprintf(end, left, "; free space on that file system, or enlarge it");
	else if (err == EROFS)
		(void)snprintf(end, left, "; mount it for writing, or add it to ReadWritePaths= of the unit");
}

bool fault_errno(struct fault *f, enum fault_kind kind, int err, const char *fmt, ...)
{
	char text[FAULT_WHAT_MAX];
	char reason[128];
	va_list ap;

	if (f == NULL)
		return false;
	va_start(ap, fmt);
	(void)vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	(void)fault_set(f, kind, "%s: %s", text, strerror_r(err, reason, sizeof(reason)));
	if (err == ENOSPC || err == EDQUOT)
		f->cause = CAUSE_DISK_FULL;
	if (kind == FAULT_OPERATOR)
		add_errno_cure(f, err);
	return false;
}

bool fault_context(struct fault *f, const char *fmt, ...)
{
	char text[FAULT_WHAT_MAX];
	struct fault old;
	va_list ap;

	if (f == NULL)
		return false;
	va_start(ap, fmt);
	(void)vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	old = *f;
	(void)fault_set(f, old.kind, "%s: %s", text, old.what);
	f->code = old.code;
	f->cause = old.cause;
	return false;
}

void fault_list_add(struct fault_list *l, const struct fault *f)
{
	if (l->at == NULL)
		l->at = must_calloc(FAULT_LIST_MAX, sizeof(*l->at));
	for (size_t i = 0; i < l->count; i++) {
		if (strcmp(l->at[i].what, f->what) == 0)
			return;
	}
	if (l->count < FAULT_LIST_MAX)
		l->at[l->count++] = *f;
	else
		l->dropped++;
}

void fault_list_fini(struct fault_list *l)
{
	free(l->at);
	*l = (struct fault_list){ 0 };
}
