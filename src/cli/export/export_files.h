/* export_files.h - the files of `roost export`: Maildir++ as Dovecot reads it, or mboxrd (docs/reference/import.md).
 * The first failure stays in WHY, and nothing is written after it. What does not fit the format is printed. */
#ifndef ROOST_VERBS_EXPORT_FILES_H
#define ROOST_VERBS_EXPORT_FILES_H

#include <stdio.h>

#include "arena.h"
#include "buffer.h"
#include "fault.h"

#define MAILDIR_KEYWORDS 26

/* For `roost import`: what the formats have no place for (docs/internals/formats.md, "Exports"). */
#define EXPORT_KEYWORDS_FILE "roost-keywords"
#define EXPORT_NAMES_FILE "roost-names"
#define EXPORT_UIDS_FILE ".%s.uids" /* for an empty mbox of this name */
#define EXPORT_FIELD_PREFIX "X-Original-"
#define EXPORT_SENDER "MAILER-DAEMON"
#define EXPORT_UNTERMINATED "no-final-crlf" /* replaces EXPORT_SENDER, which has the same length */
#define EXPORT_VERBATIM "verbatim-text"     /* likewise */

struct export_message {
	uint64_t uid, size;
	int64_t date;
	struct bytes flags;        /* with keywords, separated by blanks */
	struct bytes folder_flags; /* likewise: all that its folder knows */
};

/* Set the first two fields, and zero the rest. */
struct export_files {
	const char *dir;
	bool is_mbox;
	struct fault why;
	uint64_t folders, messages;
	struct buffer long_names; /* the lines of EXPORT_NAMES_FILE */

	struct export_folder {
		struct arena arena;
		const char *path;
		uint64_t uidvalidity, uidnext, count, short_of_keywords;
		FILE *file; /* the mbox, or dovecot-uidlist */
		struct bytes keywords[MAILDIR_KEYWORDS];
		size_t keyword_count;
		FILE *more_keywords; /* EXPORT_KEYWORDS_FILE, once it is needed */
	} folder;

	/* The message at hand. */
	FILE *out;
	int64_t date;
	off_t start;        /* of its From line */
	off_t text_start;   /* in OUT */
	struct buffer held; /* cannot be converted before more has come */
	bool is_in_header;
	bool is_verbatim; /* it has a bare LF, so its CRLFs are kept */
	enum { EXPORT_LINE_START, EXPORT_LINE_QUOTES, EXPORT_LINE_PREFIXES, EXPORT_LINE_REST } line;
};

bool export_is_ok(const struct export_files *x);
/* DIR has to be new or empty. It holds a file INCOMPLETE until all is on disk. */
void export_begin(struct export_files *x);
void export_end(struct export_files *x);

/* NAME, whose levels SEPARATOR parts, as one file name that no other name has; in A. */
const char *export_file_name(struct export_files *x, struct arena *a, struct bytes name, char separator);
/* NAME is one of export_file_name(); "": the INBOX. */
void export_folder_begin(struct export_files *x, const char *name, uint64_t uidvalidity, uint64_t uidnext);
void export_folder_end(struct export_files *x);
void export_message_begin(struct export_files *x, const struct export_message *m);
void export_message_add(struct export_files *x, struct bytes piece, bool is_last);

/* Whether LINE begins a header field in which readers of an mbox keep their own data. */
bool export_is_mbox_field(struct bytes line);

/* Write the file NAME in DIR, which is relative to the export and is created if necessary. */
void export_file(struct export_files *x, const char *dir, const char *name, struct bytes content);
void export_subscriptions(struct export_files *x, struct bytes lines);
void export_script(struct export_files *x, struct bytes name, struct bytes text, bool is_active);

#endif
