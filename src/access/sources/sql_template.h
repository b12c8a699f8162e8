/* sql_template.h - turns the placeholders of an operator's query into parameters. Pure.
 *
 * For fred@example.org, %u is the complete name, %U is "fred" and %d is "example.org". %% is a percent sign. */
#ifndef ROOST_SOURCES_SQL_TEMPLATE_H
#define ROOST_SOURCES_SQL_TEMPLATE_H

#include "arena.h"
#include "fault.h"

#define SQL_MAX_PARAMETERS 32

struct sql_statement {
	const char *text; /* it does not depend on the name */
	const char *parameters[SQL_MAX_PARAMETERS];
	unsigned count;
};

/* Make the statement for NAME in A. Its markers are $1, $2 and so on if IS_NUMBERED, and question marks otherwise.
 * False with WHY: QUERY has no placeholder, an unknown one, one between quotes, or too many. */
bool sql_template_expand(struct arena *a, const char *query, bool is_numbered, struct bytes name,
                         struct sql_statement *statement_r, struct fault *why);

#endif
