/* config_lines.h - the lines of a configuration file and of the files that it includes, and what becomes of each. */
#ifndef ROOST_BASE_CONFIG_LINES_H
#define ROOST_BASE_CONFIG_LINES_H

#include "arena.h"
#include "config.h"

enum config_verdict {
	CONFIG_COMMENT,    /* or an empty line, or an @include whose lines follow */
	CONFIG_TAKEN,      /* as it is written */
	CONFIG_TRANSLATED, /* Cyrus's name or unit */
	CONFIG_IGNORED,    /* Cyrus's, and changes nothing here */
	CONFIG_REFUSED,
};

struct config_line {
	struct config_line *next;
	const char *path;         /* or the name of a variable */
	unsigned number;          /* of its first part, if it is continued; 0 for a variable */
	const char *text;         /* all of it; may hold a secret */
	const char *written_name; /* NULL: it is not "key: value" */
	const char *name, *value; /* TAKEN and TRANSLATED: what Roost sets */
	enum config_verdict verdict;
	const char *reason; /* IGNORED, REFUSED and doubtful ones: for the operator, without secrets */
	bool is_doubtful;   /* accepted, but Roost behaves otherwise than Cyrus or than an earlier version */
};

struct config_lines {
	struct arena arena; /* holds all */
	struct config_line *first, *last;
};

/* As config_read(), but refused lines are only left out. NULL with WHY: PATH cannot be read. */
struct config *config_examine(const char *path, struct fault *why);
/* The first line that C was made from, lent; config_replace() does not change the lines. */
const struct config_line *config_first_line(const struct config *c);
/* Put "FILE: line N: KEY: reason" or "VARIABLE: reason" into WHY. */
void config_line_fault(const struct config_line *l, struct fault *why);
/* Log one notice of all ignored keys of C, and a warning for each doubtful one. */
void config_log_notices(const struct config *c);

#endif
