/* dump_text.c - escapes what would break a line of output. */
#include "dump_text.h"

void dump_text(FILE *out, struct bytes b)
{
	for (size_t i = 0; i < b.n; i++) {
		if (b.p[i] > ' ' && b.p[i] <= '~' && b.p[i] != '%')
			(void)fputc(b.p[i], out);
		else
			(void)fprintf(out, "%%%02X", b.p[i]);
	}
}
