/* config_keys.h - the table of configuration keys. A row states all rules of its key. */
#ifndef ROOST_BASE_CONFIG_KEYS_H
#define ROOST_BASE_CONFIG_KEYS_H

#include "bytes.h"

enum config_type {
	CONFIG_STRING, /* the rest of the line, trimmed */
	CONFIG_WORDS,  /* words separated by white space */
	CONFIG_NUMBER, /* decimal within MIN..MAX, with an optional K, M or G (powers of 1024) behind it; sizes and
	                  times may have exact units instead (quantity.h) */
	CONFIG_SWITCH, /* yes/no, true/false, on/off, 1/0, t/f */
	CONFIG_CHOICE, /* one of the words in CHOICES */
};

enum config_rule {
	/* Each row has exactly one of these two. */
	KEY_RELOAD = 1 << 0,  /* a reload applies a new value */
	KEY_RESTART = 1 << 1, /* a daemon reads it only when it starts */

	/* Where it belongs. */
	KEY_SECRET = 1 << 2,         /* daemons warn if everybody can read the file that sets it */
	KEY_LOGIN_ONLY = 1 << 3,     /* a frontend that has a login process refuses it; setup moves it to login.conf */
	KEY_MOVED_TO_LOGIN = 1 << 4, /* it is useless without such a key, so setup moves it too */
	KEY_NOT_INHERITED = 1 << 5,  /* a login process ignores the value in its frontend's file */
	KEY_HOST_FILE = 1 << 6,      /* it names a file or directory that the backup of the host includes */

	/* How the value is read. By default, a remark and surrounding quotes are removed. */
	KEY_VERBATIM = 1 << 7,     /* a credential, which may contain any character */
	KEY_PROSE = 1 << 8,        /* free text, from which nothing is removed */
	KEY_HASH_SIGNS = 1 << 9,   /* a word may begin with '#' */
	KEY_NAME_LIST = 1 << 10,   /* a list of TYPED_NAMES (typed_text.h) */
	KEY_URL_LIST = 1 << 11,    /* a list of TYPED_URLS */
	KEY_WORD_LIST = 1 << 12,   /* a list of TYPED_WORDS, which is the default of CONFIG_WORDS */
	KEY_SERVER = 1 << 13,      /* addresses, which must not contain a user or password */
	KEY_STORED_NAME = 1 << 14, /* mail is stored under it, so removing anything causes a warning */

	/* Its scope. With neither, it is the site: all daemons of one role that use the key must agree. */
	KEY_OF_SERVER = 1 << 15, /* the members of one server must agree */
	KEY_OF_DAEMON = 1 << 16, /* each daemon may have its own value */

	KEY_COPIED_FILE = 1 << 17, /* it names a file, which `roost config set` copies to all hosts */

	/* How the daemons' values are compared. */
	KEY_ACROSS_ROLES = 1 << 18, /* daemons of different roles must agree as well */
	KEY_OWN_CHECK = 1 << 19,    /* another check reports a difference, and does more than compare */
	KEY_FINDS_USERS = 1 << 20,  /* frontends that disagree about it defer unknown recipients */
	KEY_SECRET_URL = 1 << 21,   /* a URL that may contain a token; as of a secret, only its presence is compared */

	KEY_PASSWORD = KEY_SECRET | KEY_VERBATIM,
};

/* A further rule: the default is at most the host's memory divided by DIVISOR, which is at most 128. */
#define KEY_MEMORY_SHARE(divisor) ((unsigned)(divisor) << 24)
#define KEY_MEMORY_DIVISOR(rules) ((rules) >> 24)

struct config_key {
	const char *name;    /* a trailing '-' makes it a family: "partition-" takes partition-NAME */
	const char *used_by; /* letters of M mupdate server, B backend, F frontend, T tools */
	enum config_type type;
	const char *preset; /* default, as it would be written; NULL: none (empty) */
	uint64_t min, max;
	const char *choices; /* separated by spaces; of a number its unit: B, B/s, KiB, or s unless NAME ends in _s or
	                        _ms */
	unsigned rules;      /* of enum config_rule */
	const char *help;    /* one sentence, for docs/reference/configuration.md */
};

/* Every key there is, ended by a NULL name. */
extern const struct config_key config_keys[];

/* Roost's key NAME, or NULL. */
const struct config_key *config_key_of(struct bytes name);

/* False: TEXT is no number within the range of KEY, or no switch. */
bool config_parse_number(struct bytes text, const struct config_key *key, uint64_t *v_r);
bool config_parse_switch(struct bytes text, bool *v_r);

/* Whether KEY has any of RULES. False if KEY is NULL. */
static inline bool config_key_has(const struct config_key *key, unsigned rules)
{
	return key != NULL && (key->rules & rules) != 0;
}

#endif
