/* verb_args.h - what follows a verb: -C FILE or --murder DIR, --json, and plain words. */
#ifndef ROOST_VERB_ARGS_H
#define ROOST_VERB_ARGS_H

#include "config.h"

#define VERB_WORDS_MAX 64

struct verb_args {
	const char *verb;
	const char *words[VERB_WORDS_MAX];
	size_t count;
	bool is_json;
	bool is_meant; /* --yes */
	bool is_purge; /* --purge */
	bool has_rate;
	uint64_t rate; /* bytes a second */
	bool is_verify;
	bool is_forced;             /* --force */
	const char *from;           /* NULL: not given */
	const char *user, *mailbox; /* of restore; likewise */
	uint64_t lsn;               /* 0: not given */
	bool is_exact;              /* --exact */
	const char *since, *uids;   /* NULL: not given */
	const char *as;             /* --as; likewise */
	const char *partition;      /* --partition; likewise */
	const char *export_dir;     /* --maildir or --mbox */
	bool is_mbox, is_shared, is_check;
	bool is_list;
	bool is_cancel;        /* --cancel */
	uint64_t at_once;      /* 0: not given */
	struct config *config; /* owned */
};

/* What a verb takes beside its words. */
enum verb_takes {
	VERB_CONFIG = 1, /* -C FILE */
	VERB_MURDER = 2, /* --murder DIR: DIR/cli.conf. Where neither is given, see installed.h */
	VERB_JSON = 4,
	VERB_YES = 256,          /* --yes */
	VERB_RATE = 8,           /* --rate OCTETS, with an optional K, M or G */
	VERB_VERIFY = 16,        /* --verify: no configuration is read then */
	VERB_FORCE = 1 << 28,    /* --force */
	VERB_FROM = 32,          /* --from DIR, --lsn N, --exact, --user NAME, --mailbox NAME */
	VERB_PURGE = 512,        /* --purge */
	VERB_CANCEL = 1024,      /* --cancel */
	VERB_AT_ONCE = 2048,     /* --at-once N */
	VERB_UNDELETE = 64,      /* --since TIME, --uid SET, --as NAME, --list */
	VERB_EXPORT = 1 << 16,   /* --maildir DIR or --mbox DIR, one of which is needed */
	VERB_SHARED = 1 << 17,   /* --shared */
	VERB_CHECK = 1 << 18,    /* --check */
	VERB_MAILBOX = 1 << 22,  /* --mailbox NAME */
	VERB_ACCOUNTS = 1 << 24, /* no option: the verb works on users_file */
	VERB_PARTITION = 4096,   /* --partition NAME */
};

/* Read ARGV and the configuration it leads to. LEAST..MOST: how many words. Returns 0, or the exit status after
 * printing why; USAGE is printed behind "usage: roost VERB ". The caller ends with verb_args_fini() in either case. */
int verb_args_read(struct verb_args *a, int argc, char **argv, unsigned takes, size_t least, size_t most,
                   const char *usage);
void verb_args_fini(struct verb_args *a);
#define VERB_PASSWORD_MAX 1024
/* One line of standard input into LINE; on a terminal without showing it, after PROMPT. */
bool verb_ask_password(const char *prompt, char line[VERB_PASSWORD_MAX], struct fault *why);
/* Print "roost VERB: WHY" on standard error; returns 1. */
int verb_failed(const char *verb, const struct fault *why);

#endif
