/* sieve.h - Sieve (RFC 5228) and its extensions: a script and a message go in, actions come out. No I/O and no clock:
 * what a script asks about the world, the host answers. docs/reference/sieve.md lists the extensions. */
#ifndef ROOST_SIEVE_SIEVE_H
#define ROOST_SIEVE_SIEVE_H

#include "arena.h"
#include "buffer.h"
#include "fault.h"

/* ---- scripts ---- */

/* A bit for each extension. */
typedef uint64_t sieve_extensions_t;
#define SIEVE_ALL_EXTENSIONS UINT64_MAX
/* Those that WORDS names, as `require` or Cyrus's `sieve_extensions` does. False with WHY: one is not known. */
bool sieve_extensions_read(struct bytes words, sieve_extensions_t *set_r, struct fault *why);
/* The bit of NAME, as `require` spells it, and of those that it implies. 0: it is not known, or not ALLOWED. */
sieve_extensions_t sieve_extension_find(struct bytes name, sieve_extensions_t allowed);
/* Append their names, separated by blanks: ManageSieve's capability SIEVE. */
void sieve_extensions_write(struct buffer *to, sieve_extensions_t set);

/* Whether SET has the extension that `require` calls NAME. */
bool sieve_extensions_have(sieve_extensions_t set, const char *name);

/* A compiled script. It never changes, so any number of threads run it at once. */
struct sieve_script;

/* TEXT is not kept. Time and memory are linear in it. NULL with WHY (FAULT_CLIENT): "line 3: ...". */
struct sieve_script *sieve_compile(struct bytes text, sieve_extensions_t allowed, struct fault *why);
/* Sets *S to NULL; NULL is allowed. */
void sieve_script_free(struct sieve_script **s);
/* Bytes of memory that it takes, roughly. */
size_t sieve_script_size(const struct sieve_script *s);
/* The key of its text (suspect.h). */
uint64_t sieve_script_hash(const struct sieve_script *s);

/* "local@domain", fit for an envelope. */
bool sieve_is_address(struct bytes text);

/* ---- the host ---- */

/* What `vacation` and `duplicate` remember stands under a hash. */
#define SIEVE_KEY_SIZE 16

/* A mailbox as a script names it; each may be empty. NAME is UTF-8, as the user sees it in IMAP. */
struct sieve_mailbox {
	struct bytes name, special_use, id;
};

struct sieve_action;

struct sieve_members {
	struct bytes text; /* each member, ended by '\n' */
	/* The member that equals VALUE in any ASCII case, or an empty one. NULL: TEXT is searched instead. */
	struct bytes (*find)(const void *index, struct bytes value);
	const void *index;
};

/* Each function may be NULL, which answers no. What they hand out lives until the run ends. */
struct sieve_host {
	/* Whether the user may file into a mailbox that has all that is given of M. */
	bool (*has_mailbox)(void *arg, const struct sieve_mailbox *m);
	/* The metadata entry NAME of MAILBOX; empty: of the server. False: there is none. */
	bool (*metadata)(void *arg, struct bytes mailbox, struct bytes name, struct bytes *value_r);
	/* A script to be included. NULL: there is none, or, if WHY has a kind, it cannot be had. */
	const struct sieve_script *(*script)(void *arg, struct bytes name, bool is_global, struct fault *why);
	/* Whether KEY was remembered, and its time is not over. */
	bool (*remembers)(void *arg, const uint8_t key[SIEVE_KEY_SIZE]);
	/* The external list NAME; *MEMBERS_R is zeroed before. False: as for SCRIPT. */
	bool (*list)(void *arg, struct bytes name, struct sieve_members *members_r, struct fault *why);
	/* An item of the environment (RFC 5183). False: there is none. */
	bool (*environment)(void *arg, struct bytes name, struct bytes *value_r);
	/* Whether the user may not send mail from ADDRESS, which is valid. */
	bool (*forbids_sender)(void *arg, struct bytes address);
	/* Whether the closing script of struct sieve_input runs after these ACTIONS. */
	bool (*wants_closing)(void *arg, const struct sieve_action *actions, size_t count);
};

struct sieve_options {
	uint64_t max_steps;   /* all work counts; a step takes some 10 ns */
	bool is_size_ignored; /* else a message has MAX_STEPS for each 4 MiB that it begins */
	size_t max_actions, max_redirects, max_notifications;
	uint64_t vacation_min_s, vacation_max_s, duplicate_max_s;
	struct bytes spam_field; /* whose first number is the score; empty: mail is not tested */
	uint64_t spam_max;       /* the score of certain spam */
	struct bytes virus_field;
};

/* All is borrowed while the result is used. */
struct sieve_input {
	struct bytes message;           /* lines end with CRLF */
	struct bytes sender, recipient; /* of the envelope, without brackets */
	struct bytes recipient_name;    /* the start of RECIPIENT, before its detail; empty: it is not known */
	struct bytes delimiters;        /* those that begin a detail besides '+' (subaddress.h) */
	struct bytes recipient_fields;  /* names of header fields that stand for the recipient; separated by spaces */
	struct bytes address;           /* the user's own, with a domain */
	struct bytes unique;            /* "left@right", which no other run has: for Message-IDs */
	int64_t now;                    /* seconds since 1970 UTC */
	int zone;                       /* of local time, minutes east of UTC */
	bool is_imap_event;             /* RFC 6785: there is no envelope, and nobody to answer */
	struct bytes flags;             /* of the message, at an IMAP event; separated by spaces */
	bool last_may_not_discard;      /* discard has no effect in the last of sieve_run()'s scripts */
	/* A bit for the index of each script that must send no mail. Its redirects keep the message instead. */
	unsigned muted_scripts;
	/* Optional. It runs after all other scripts, also if they have not kept the message, and has the next index. It
	 * may only use redirect and vacation. Its vacation yields to that of an earlier script. */
	const struct sieve_script *closing;
	const struct sieve_options *options;
	const struct sieve_host *host;
	void *arg;
};

/* ---- actions ---- */

enum sieve_action_kind {
	SIEVE_KEEP, /* also the implicit one */
	SIEVE_FILE, /* fileinto; with TEXT: the :fcc of a reply or notification */
	SIEVE_REDIRECT,
	SIEVE_REPLY, /* of vacation */
	SIEVE_NOTIFY,
	SIEVE_REJECT, /* reject and ereject */
	SIEVE_LOG,
};

struct sieve_action {
	enum sieve_action_kind kind;
	unsigned line;
	size_t script; /* its index among those of sieve_run() */
	/* KEEP, FILE, REDIRECT: what takes the place of the message's header, with its empty line; empty: nothing. That
	 * of a redirect has the field by which loops are found, and no Return-Path. */
	struct bytes header;
	/* REPLY, NOTIFY, a :fcc: the complete message. REJECT: the reason. LOG: what is logged. */
	struct bytes text;
	struct sieve_mailbox mailbox; /* FILE: by its id, else by its use, else by its name */
	bool creates;                 /* FILE */
	struct bytes flags;           /* KEEP, FILE: valid ones, each once, separated by blanks */
	/* KEEP, FILE: if several actions mean one mailbox, the flags of the highest count (RFC 5232 section 3). */
	size_t flags_order;
	/* REDIRECT, REPLY, NOTIFY: the envelope. Addresses are valid, without brackets and control characters. */
	struct bytes sender;
	const struct bytes *recipients;
	size_t recipient_count;
	/* REJECT: if not empty, the message is accepted, and this mail carries the reason to RECIPIENTS. */
	struct bytes notice;
};

struct sieve_memory {
	uint8_t key[SIEVE_KEY_SIZE];
	uint64_t seconds;
	bool was_known; /* the host has said so: the time begins again */
};

struct sieve_result {
	const struct sieve_action *actions; /* in their order, none twice; none but LOG: the message is discarded */
	size_t action_count;
	const struct sieve_memory *memories; /* to be remembered together with the actions; each key once */
	size_t memory_count;
	bool reads_recipient; /* a test has looked at the envelope's recipient, or at one of `recipient_fields` */
	size_t failed_script; /* after an error: the index of the script that has caused it */
};

enum sieve_outcome {
	SIEVE_DONE,
	SIEVE_ERROR,        /* WHY says "line 3: ...", and there is no action: the host keeps the message */
	SIEVE_OUT_OF_STEPS, /* the same; with more steps it may end */
};

/* Run COUNT scripts one after the other, each as long as the one before has kept the message. Flags and header are
 * passed on. Each has the limits for itself. NULL entries are skipped. The result lives in A, and borrows from IN, not
 * from the scripts. */
enum sieve_outcome sieve_run(const struct sieve_script *const *scripts, size_t count, const struct sieve_input *in,
                             struct arena *a, struct sieve_result *result_r, struct fault *why);

/* Append the actions as people read them, a line each, in Sieve's words: `fileinto :flags "\\Seen" "Work"`. */
void sieve_result_write(struct buffer *to, const struct sieve_result *result);

#endif
