/* differences.h - the list of differences that a comparison prints. As text, each is a line "SUBJECT: PROBLEM". */
#ifndef ROOST_CLI_DIFFERENCES_H
#define ROOST_CLI_DIFFERENCES_H

#include "printer.h"

/* Start the list. */
void differences_begin(struct printer *out);
void differences_add(struct printer *out, struct bytes subject, const char *format, ...)
	__attribute__((format(printf, 3, 4)));

#endif
