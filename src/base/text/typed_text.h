/* typed_text.h - the reader of files that people type or export from a spreadsheet: the configuration, accounts, groups
 * and lists of users. It finds lines, remarks, quotes and the names in a list. typed_table.h adds CSV.
 *
 * A line ends in LF, CRLF or CR, and may begin with a byte order mark. A "blank" is a space, a tab, or one of the
 * no-break and invisible spaces that come with text copied from a web page. No fault quotes the text, because any part
 * of it may be a password. Pure; all results are lent from the text. */
#ifndef ROOST_BASE_TYPED_TEXT_H
#define ROOST_BASE_TYPED_TEXT_H

#include "buffer.h"
#include "bytes.h"
#include "fault.h"

struct typed_text {
	struct bytes rest;
	const char *path; /* for faults */
	unsigned line;    /* the number of the line that was read last */
};

/* False with WHY, which does not name the file yet: TEXT is UTF-16 or a spreadsheet's own format. */
bool typed_text_open(struct typed_text *t, struct bytes text, const char *path, struct fault *why);
/* The next line, without its end and otherwise unchanged. False at the end of the text. */
bool typed_text_line(struct typed_text *t, struct bytes *line_r);
/* The same, but comment lines are skipped. */
bool typed_text_entry(struct typed_text *t, struct bytes *line_r);
/* Put the file's name and the current line in front of WHY. Returns false. */
bool typed_text_fault(const struct typed_text *t, struct fault *why);

/* Whether LINE is empty or begins with '#', apart from blanks. */
bool typed_is_comment(struct bytes line);
/* The length of the blank at the start of TEXT; 0 if there is none. */
size_t typed_blank(struct bytes text);
struct bytes typed_trim(struct bytes text);
/* Take the first word off *TEXT. False: there is none. */
bool typed_next_word(struct bytes *text, struct bytes *word_r);
/* TEXT, trimmed, up to the first word outside quotes that begins with '#'. */
struct bytes typed_before_remark(struct bytes text);
/* Whether all of TEXT is one pair of straight or typographic quotes; *INNER_R is set only then. */
bool typed_unquote(struct bytes text, struct bytes *inner_r);

enum typed_list_kind {
	/* Commas separate, too. A remark also begins with ';', '(' or "//". A '#' within a name is part of it, but
	 * might begin a remark, so that name is the last one. */
	TYPED_NAMES,
	TYPED_WORDS, /* Commas separate, too. */
	TYPED_URLS,  /* A comma separates only at the end of a word, or before a URL. */
};

/* Append the members of LIST to TO, unquoted and separated by single spaces. *HAS_REMARK_R tells whether text was left
 * out. False with WHY: the list can be read in more than one way. */
bool typed_list(struct bytes list, enum typed_list_kind kind, struct buffer *to, bool *has_remark_r, struct fault *why);

#endif
