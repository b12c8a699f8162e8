/* search_key.h - the description of a query, independent of any protocol: a tree of search keys, the sort criteria and
 * the thread algorithm. A protocol's parser fills these types, and query.h evaluates them. Pure. */
#ifndef ROOST_SEARCH_KEY_H
#define ROOST_SEARCH_KEY_H

#include "bytes.h"

/* Each comment names the fields of struct search_key that the type uses. */
enum search_type {
	SEARCH_ALL,
	SEARCH_AND,     /* all CHILDREN match */
	SEARCH_OR,      /* at least one of CHILDREN matches */
	SEARCH_NOT,     /* the only child does not match */
	SEARCH_FLAG,    /* the message has all FLAGS (enum imap_flag) */
	SEARCH_KEYWORD, /* STRING */
	SEARCH_LARGER,  /* NUMBER: bytes */
	SEARCH_SMALLER,
	SEARCH_BEFORE, /* NUMBER: days since 1970, compared with the time of arrival */
	SEARCH_ON,
	SEARCH_SINCE,
	SEARCH_SENTBEFORE, /* the same, compared with the Date field */
	SEARCH_SENTON,
	SEARCH_SENTSINCE,
	SEARCH_SAVEDBEFORE, /* the same, compared with the time when the message entered the mailbox (RFC 8514) */
	SEARCH_SAVEDON,
	SEARCH_SAVEDSINCE,
	SEARCH_OLDER, /* NUMBER: seconds since the arrival (RFC 5032) */
	SEARCH_YOUNGER,
	SEARCH_HEADER,     /* the header field FIELD contains STRING */
	SEARCH_BODY,       /* the text of the body contains STRING */
	SEARCH_TEXT,       /* the text of the body or the header contains STRING; FIELD may limit the header to some
	                      fields, whose names are separated by spaces, unless the key is fuzzy */
	SEARCH_ANNOTATION, /* an annotation whose name matches the pattern FIELD contains STRING; FLAGS */
	SEARCH_MODSEQ,     /* the modseq is at least NUMBER (RFC 7162 section 3.1.5) */
	SEARCH_EMAILID,    /* STRING (RFC 8474) */
	SEARCH_THREADID,
	SEARCH_CUSTOM, /* CUSTOM: a condition that only the protocol can evaluate, such as IMAP's sequence numbers */
};

/* The FLAGS of SEARCH_ANNOTATION: which values are searched. */
enum { SEARCH_PRIVATE_VALUES = 1 << 0, SEARCH_SHARED_VALUES = 1 << 1 };

/* The creator of a tree owns its memory, and must limit its depth, because it is evaluated recursively. */
struct search_key {
	enum search_type type;
	struct search_key *next; /* sibling */
	struct search_key *children;
	uint32_t flags;
	bool is_fuzzy; /* STRING is matched approximately, which gives the message a score (RFC 6203) */
	bool is_loose; /* STRING is UTF-8, and is matched without accents and punctuation (mime_loose.h) */
	uint64_t number;
	struct bytes field, string;
	void *custom;
};

/* RFC 5256 and RFC 5957 define how the values are derived and compared. */
enum sort_by {
	SORT_ARRIVAL,
	SORT_CC,
	SORT_DATE,
	SORT_FROM,
	SORT_SIZE,
	SORT_SUBJECT,
	SORT_TO,
	SORT_DISPLAYFROM,
	SORT_DISPLAYTO,
	SORT_RELEVANCY, /* the highest score first (RFC 6203 section 6) */
	SORT_ANNOTATION,
};

#define SORT_CRITERIA_MAX 16

struct sort_criterion {
	enum sort_by by;
	bool is_reverse;
	struct bytes entry; /* SORT_ANNOTATION: the annotation's name, */
	bool is_shared;     /* and whether its shared value counts instead of the user's own */
};

enum thread_algorithm {
	THREAD_ORDEREDSUBJECT, /* RFC 5256 section 3 */
	THREAD_REFERENCES,
	THREAD_REFS, /* like REFERENCES, but ignores subjects and orders threads by their newest arrival */
};

#endif
