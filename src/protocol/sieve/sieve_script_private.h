/* sieve_script_private.h - the compiled form of a script, a tree of nodes, and what makes it. */
#ifndef ROOST_SIEVE_SCRIPT_PRIVATE_H
#define ROOST_SIEVE_SCRIPT_PRIVATE_H

#include "mime_encode.h"
#include "mime_syntax.h"
#include "sieve.h"

#define SIEVE_COUNT(array) (sizeof(array) / sizeof((array)[0]))
/* For "%.*s" in an error: enough of B to recognise it. */
#define SIEVE_SHOWN(b) BYTES_FMT((b).n > 0 ? mime_cut(b, 80) : BYTES_LIT(""))
/* A script that adds one of these fields may redirect only if the user may send from its addresses. */
#define SIEVE_SENDER_FIELDS "From Sender Resent-From Resent-Sender"

enum sieve_extension {
	EXT_FILEINTO,
	EXT_ENVELOPE,
	EXT_COPY,
	EXT_BODY,
	EXT_VARIABLES,
	EXT_VACATION,
	EXT_SECONDS,
	EXT_RELATIONAL,
	EXT_FLAGS,
	EXT_OLD_FLAGS,
	EXT_SUBADDRESS,
	EXT_SPAMTEST,
	EXT_SPAMPLUS,
	EXT_VIRUSTEST,
	EXT_DATE,
	EXT_INDEX,
	EXT_EDITHEADER,
	EXT_REJECT,
	EXT_EREJECT,
	EXT_ENOTIFY,
	EXT_OLD_NOTIFY,
	EXT_IHAVE,
	EXT_MAILBOX,
	EXT_MBOXMETADATA,
	EXT_SERVERMETADATA,
	EXT_INCLUDE,
	EXT_ENVIRONMENT,
	EXT_ENCODED,
	EXT_FOREVERYPART,
	EXT_MIME,
	EXT_EXTRACTTEXT,
	EXT_DUPLICATE,
	EXT_SPECIAL_USE,
	EXT_FCC,
	EXT_MAILBOXID,
	EXT_EXTLISTS,
	EXT_REGEX,
	EXT_IMAPSIEVE,
	EXT_LOG,
	EXT_OCTET,
	EXT_CASEMAP,
	EXT_NUMERIC,
	EXT_UNICODE,
};
#define EXT(name) (UINT64_C(1) << EXT_##name)
/* These respond to the delivery of a new message (RFC 6785 section 3.11). */
#define DELIVERY_EXTENSIONS (EXT(REJECT) | EXT(EREJECT) | EXT(VACATION) | EXT(SECONDS) | EXT(DUPLICATE))

enum sieve_tag {
	TAG_IS,
	TAG_CONTAINS,
	TAG_MATCHES,
	TAG_REGEX,
	TAG_VALUE,
	TAG_COUNT,
	TAG_LIST,
	TAG_COMPARATOR,
	TAG_ALL,
	TAG_LOCALPART,
	TAG_DOMAIN,
	TAG_USER,
	TAG_DETAIL,
	TAG_OVER,
	TAG_UNDER,
	TAG_COPY,
	TAG_FLAGS,
	TAG_CREATE,
	TAG_SPECIALUSE,
	TAG_MAILBOXID,
	TAG_FCC,
	TAG_RAW,
	TAG_CONTENT,
	TAG_TEXT,
	TAG_LOWER,
	TAG_UPPER,
	TAG_LOWERFIRST,
	TAG_UPPERFIRST,
	TAG_QUOTEWILDCARD,
	TAG_QUOTEREGEX,
	TAG_ENCODEURL,
	TAG_LENGTH,
	TAG_DAYS,
	TAG_SECONDS,
	TAG_SUBJECT,
	TAG_FROM,
	TAG_ADDRESSES,
	TAG_MIME,
	TAG_HANDLE,
	TAG_PERCENT,
	TAG_ZONE,
	TAG_ORIGINALZONE,
	TAG_INDEX,
	TAG_LAST,
	TAG_IMPORTANCE,
	TAG_OPTIONS,
	TAG_MESSAGE,
	TAG_PERSONAL,
	TAG_GLOBAL,
	TAG_ONCE,
	TAG_OPTIONAL,
	TAG_NAME,
	TAG_ANYCHILD,
	TAG_TYPE,
	TAG_SUBTYPE,
	TAG_CONTENTTYPE,
	TAG_PARAM,
	TAG_FIRST,
	TAG_HEADER,
	TAG_UNIQUEID,
	TAG_METHOD,
	TAG_ID,
	TAG_PRIORITY, /* :low, :normal or :high */
};
#define TAG(name) (UINT64_C(1) << TAG_##name)
#define TAGS_MATCH_TYPE (TAG(IS) | TAG(CONTAINS) | TAG(MATCHES) | TAG(REGEX) | TAG(VALUE) | TAG(COUNT) | TAG(LIST))
#define TAGS_MATCH (TAGS_MATCH_TYPE | TAG(COMPARATOR))
#define TAGS_ADDRESS_PART (TAG(ALL) | TAG(LOCALPART) | TAG(DOMAIN) | TAG(USER) | TAG(DETAIL))
#define TAGS_TRANSFORM (TAG(RAW) | TAG(CONTENT) | TAG(TEXT))
#define TAGS_MIME_OPTION (TAG(TYPE) | TAG(SUBTYPE) | TAG(CONTENTTYPE) | TAG(PARAM))
#define TAGS_FILING (TAG(FLAGS) | TAG(CREATE) | TAG(SPECIALUSE) | TAG(MAILBOXID))
#define TAGS_INDEX (TAG(INDEX) | TAG(LAST))
#define TAGS_MODIFIER \
	(TAG(LOWER) | TAG(UPPER) | TAG(LOWERFIRST) | TAG(UPPERFIRST) | TAG(QUOTEWILDCARD) | TAG(QUOTEREGEX) | \
	 TAG(ENCODEURL) | TAG(LENGTH))
#define HAS_TAG(node, name) (((node)->tags & TAG(name)) != 0)

struct sieve_list {
	const struct bytes *at;
	size_t count;
};

struct sieve_regex;
struct sieve_state;

/* A letter says what an argument has to be; a capital one allows a list.
 *
 * n  number          s  any string      k  key            c  string without variables
 * v  variable        a  address         f  a, or empty    h  name of a field
 * e  envelope part   d  date part       z  zone           m  notification method
 * i  importance      u  special use     p  script's name */
struct sieve_argument {
	enum { ARGUMENT_TAG, ARGUMENT_NUMBER, ARGUMENT_STRING, ARGUMENT_LIST } kind;
	enum sieve_tag tag; /* whose value it is, if of any */
	char type;
	bool has_variables;
	uint64_t number;
	struct sieve_list strings; /* of a tag: its name */
	struct sieve_argument *next;
};

/* A command or a test. */
struct sieve_node {
	const struct sieve_row *row; /* NULL: ERROR is set */
	const char *error;           /* under "ihave" a mistake counts when it is reached */
	sieve_extensions_t needs;
	uint64_t tags;
	unsigned line;
	uint8_t comparator;                 /* EXT_OCTET, EXT_CASEMAP, EXT_NUMERIC or EXT_UNICODE */
	uint8_t priority;                   /* of TAG_PRIORITY: the first letter of its name */
	bool sets_captures;                 /* a match changes variables that the script can read */
	uint8_t relation;                   /* bits 0 to 2: it holds if the value is less, equal, greater */
	struct sieve_argument *tagged;      /* the values of tags */
	struct sieve_argument *at[3];       /* the positional arguments; NULL: left out */
	const struct sieve_argument *keys;  /* one of them, or NULL */
	const struct sieve_regex **regexes; /* one for each key; NULL if they have variables */
	const struct sieve_node *loop;      /* the foreverypart around it; of break: the one that it ends */
	struct sieve_node *tests, *block, *next;
};

enum sieve_shape {
	SHAPE_COMMAND,
	SHAPE_IF,
	SHAPE_ELSIF,
	SHAPE_ELSE,
	SHAPE_LOOP,
	SHAPE_TEST, /* from here on they are tests */
	SHAPE_NOT,
	SHAPE_TESTS,
};

/* What the language has under a name. Each file has a table for its subject, ended by a row without a name. */
struct sieve_row {
	const char *name;
	enum sieve_shape shape;
	sieve_extensions_t needs;
	const char *types; /* of the positional arguments; '?' stands before one that may be left out */
	uint64_t tags;
	uint64_t own_tags; /* further ones, which need no extension of theirs here */
	/* A test's truth; whether a branch was taken. What other commands return means nothing. */
	bool (*run)(struct sieve_state *r, const struct sieve_node *n);
};
extern const struct sieve_row sieve_control_rows[], sieve_action_rows[], sieve_field_rows[], sieve_variable_rows[],
	sieve_flag_rows[], sieve_part_rows[], sieve_date_rows[], sieve_host_rows[], sieve_edit_rows[],
	sieve_redirect_rows[], sieve_vacation_rows[], sieve_notify_rows[], sieve_score_rows[];

struct sieve_script {
	struct arena arena;
	size_t regex_bytes; /* of the compiled expressions, which are outside the arena */
	uint64_t hash;
	sieve_extensions_t allowed, required;
	struct sieve_node *commands;
};

struct sieve_parser {
	struct cursor in;
	unsigned line, depth;
	bool is_past_require;
	size_t regex_room;   /* bytes that compiled expressions may still take */
	uint64_t range_room; /* characters that their ranges may still span */
	const struct sieve_node *loop;
	struct sieve_script *script;
	struct buffer text; /* of the string that is being read */
	struct fault *why;
};

/* sieve_extensions.c: of the first in SET, which is not empty. */
const char *sieve_extension_name(sieve_extensions_t set);

/* sieve_lex.c. Here and below false comes with P's fault, which gets its line at the end. */
#define SIEVE_REFUSE(p, ...) fault_set((p)->why, FAULT_CLIENT, __VA_ARGS__)
/* Skip blanks and comments: the next byte, or -1. */
int sieve_lex_peek(struct sieve_parser *p);
bool sieve_lex_take(struct sieve_parser *p, uint8_t c);
/* Borrowed from the text; empty: there is none. */
struct bytes sieve_lex_identifier(struct sieve_parser *p);
bool sieve_lex_number(struct sieve_parser *p, uint64_t *number_r);
bool sieve_lex_is_at_string(struct sieve_parser *p);
bool sieve_lex_string(struct sieve_parser *p, struct bytes *string_r);

/* sieve_parse.c: zeroed memory of the script. */
void *sieve_script_alloc(struct sieve_parser *p, size_t size);

/* sieve_bind.c: find the row of NAME, and give N its ARGUMENTS. */
bool sieve_bind(struct sieve_parser *p, struct sieve_node *n, struct bytes name, bool is_test,
                struct sieve_argument *arguments);
/* NULL: N lacks TAG. */
const struct sieve_argument *sieve_tagged(const struct sieve_node *n, enum sieve_tag tag);

/* sieve_rules.c: what holds between the arguments of N, and between N and its place. */
bool sieve_apply_rules(struct sieve_parser *p, struct sieve_node *n);

/* sieve_values.c: whether VALUE is of TYPE. */
bool sieve_value_check(char type, struct bytes value, struct fault *why);
bool sieve_is_identifier(struct bytes text);
bool sieve_is_field_name(struct bytes text);
/* One address as in a From field (RFC 5322 section 3.4). ADDRESS has no comments or optional spaces, and may be
 * invalid. NAME is the display name with its quotes, or else a comment. It is borrowed from TEXT; ADDRESS lives in A.
 */
struct sieve_named_address {
	struct bytes name, address;
};
struct sieve_named_address sieve_address_read(struct bytes text, struct arena *a);
/* Take "before${name}" off TEXT. False: there is no further reference to a variable. */
bool sieve_next_reference(struct bytes *text, struct bytes *before_r, struct bytes *name_r);

/* sieve_date.c */
bool sieve_is_date_part(struct bytes name);
bool sieve_zone_read(struct bytes text, int *minutes_r);
/* As in a Date field. */
void sieve_date_write(struct buffer *to, int64_t seconds, int zone);

/* sieve_notify.c */
extern const struct sieve_row sieve_old_notify_row;
bool sieve_is_method(struct bytes uri);

/* sieve_regex.c: PATTERN as a key of N. It lives in A, and takes *SIZE_R bytes. NULL with WHY. */
const struct sieve_regex *sieve_regex_compile(const struct sieve_node *n, struct bytes pattern, struct arena *a,
                                              size_t *size_r, struct fault *why);
/* An upper bound of the characters in the ranges of PATTERN. Compiling takes a few nanoseconds for each. */
uint64_t sieve_regex_range_size(struct bytes pattern);

#endif
