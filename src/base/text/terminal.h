/* terminal.h - text from users and servers must not control the operator's terminal. */
#ifndef ROOST_BASE_TERMINAL_H
#define ROOST_BASE_TERMINAL_H

#include <stdio.h>

#include "buffer.h"

/* Append TEXT with escapes for all that a terminal would not display as text: \x1b for ASCII controls and for bytes
 * that are not UTF-8, \u009b for C1 controls and for characters that change the direction of text. Tabs and line ends
 * (LF, CRLF) are kept. Pure. */
void terminal_escape(struct buffer *to, struct bytes text);

/* Pass all output of the streams stdout and stderr through terminal_escape() from now on, if they are terminals. Output
 * to files and pipes stays exact. Call it once, before any output and before threads start. */
void terminal_protect(void);
/* Standard output without that protection, for the program's own escape sequences. */
FILE *terminal_raw(void);

#endif
