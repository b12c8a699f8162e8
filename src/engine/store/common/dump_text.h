/* dump_text.h - names and values in the output of dump and verify. */
#ifndef ROOST_STORE_COMMON_DUMP_TEXT_H
#define ROOST_STORE_COMMON_DUMP_TEXT_H

#include <stdio.h>

#include "bytes.h"

/* Print B within one line: bytes outside of printable ASCII, and '%', as %XX. */
void dump_text(FILE *out, struct bytes b);

#endif
