/* fault.h - why something failed, filled by the layer that knows and worded once at the edge that speaks.
 *
 * The kind decides the treatment: a client's own mistake is answered and not logged as an error; a limit is answered
 * and counted; a transient fault is answered "try again"; an operator's fault is logged in full once while the client
 * sees no detail. A fault is a plain value without memory of its own. Either return it or log it, never both. Secrets
 * are never put into one. */
#ifndef ROOST_BASE_FAULT_H
#define ROOST_BASE_FAULT_H

#include <stddef.h>

enum fault_kind {
	FAULT_NONE,
	FAULT_CLIENT,    /* what was asked is wrong */
	FAULT_LIMIT,     /* what was asked is over a configured limit */
	FAULT_TRANSIENT, /* asking again later may work */
	FAULT_OPERATOR,  /* somebody has to repair something */
	FAULT_TAKEN,     /* the same, and starting again cannot help: this identity is another process's, or this disk
	                    another member's */
};

#define FAULT_WHAT_MAX 384

struct fault {
	enum fault_kind kind;
	int code;  /* 0, or a value that the failed function's header defines, so that no caller has to search WHAT */
	int cause; /* an enum cause of cause.h, which other daemons know by name; 0 if there is none */
	char what[FAULT_WHAT_MAX]; /* one line without a line end: what is wrong, where, and what to do; cut if longer
	                            */
};

/* Fill F (NULL is allowed and does nothing). Control characters in the text become '?'. Returns false always, so that
 * a failing function can say "return fault_set(...)". */
bool fault_set(struct fault *f, enum fault_kind kind, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
/* As fault_set() with ": " and the text of errno's value ERR behind. An operator is also told the cure for a file that
 * is forbidden, and for a disk that is full or read-only. */
bool fault_errno(struct fault *f, enum fault_kind kind, int err, const char *fmt, ...)
	__attribute__((format(printf, 4, 5)));
/* Put the text and ": " in front of what is there, and keep the code and the cause. Returns false always. */
bool fault_context(struct fault *f, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

#define FAULT_LIST_MAX 500

/* Faults that are told together. Starts as { 0 }. */
struct fault_list {
	struct fault *at; /* owned */
	size_t count;
	size_t dropped; /* beyond FAULT_LIST_MAX */
};

/* Append a copy of F, unless the list has its text. */
void fault_list_add(struct fault_list *l, const struct fault *f);
void fault_list_fini(struct fault_list *l);

#endif
