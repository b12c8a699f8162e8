/* store_dump.h - text as the dump has it; the dump itself is in store_tool.h. */
#ifndef ROOST_STORE_TOOL_STORE_DUMP_H
#define ROOST_STORE_TOOL_STORE_DUMP_H

#include <stdio.h>

#include "bytes.h"

/* Print B within one line: bytes outside of printable ASCII, and '%', as %XX. */
void dump_text(FILE *out, struct bytes b);

#endif
