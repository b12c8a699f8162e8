/* differences.c - prints a difference as a line of text or as a JSON row. */
#include "differences.h"

void differences_begin(struct printer *out)
{
	static const struct table_column columns[] = { { .key = "subject" }, { .key = "problem" }, { 0 } };

	printer_list(out, "differences", columns);
}

void differences_add(struct printer *out, struct bytes subject, const char *format, ...)
{
	struct buffer problem = { 0 };
	va_list ap;

	va_start(ap, format);
	buffer_vaddf(&problem, format, ap);
	va_end(ap);
	PRINTER_ROW(out, cell_text(subject), cell_text(buffer_bytes(&problem)));
	printer_text(out, "%.*s: %.*s\n", BYTES_FMT(subject), BYTES_FMT(buffer_bytes(&problem)));
	buffer_fini(&problem);
}
