/* names_escape.h - printable characters that IMAP allows in a mailbox name and an internal name cannot hold.
 *
 * Internally '%' and '^' stand for other characters and a leading '*' marks a standby copy; Cyrus refuses '"',
 * backslash and '/'. Each is stored as a Unicode noncharacter from U+FDD0 on. Such an internal name is ordinary
 * modified UTF-7, so Cyrus and earlier versions of Roost store and serve it, showing the substitute. Pure. */
#ifndef ROOST_IMAP_NAMES_ESCAPE_H
#define ROOST_IMAP_NAMES_ESCAPE_H

#include "names.h"

/* EXTERNAL (modified UTF-7) with the substitutes in it; WITH_STAR: also for its first '*'. The result is the argument,
 * or is lent by SCRATCH. A name that is not in its shortest form is returned unchanged. */
struct bytes names_escape(const struct names *n, struct bytes external, bool with_star, struct buffer *scratch);
/* Replace the substitutes in NAME from START on, which is the external form of INTERNAL in modified UTF-7. */
void names_unescape(const struct names *n, struct bytes internal, struct buffer *name, size_t start);
/* Whether TEXT, in modified UTF-7 or in UTF-8, contains a substitute. */
bool names_has_substitute(struct bytes text);

#endif
