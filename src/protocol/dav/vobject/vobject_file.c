/* vobject_file.c - the encodings in which programs and editors save files of events or cards. */
#include "mime_syntax.h"
#include "vobject.h"

/* NULL: FILE is not in UTF-16. Without a byte order mark, the first character is taken to be ASCII. */
static const char *wide_charset_of(struct bytes file)
{
	if (file.n < 2)
		return NULL;
	if (bytes_starts(file, BYTES_LIT("\xfe\xff")) || file.p[0] == 0)
		return "UTF-16BE";
	return bytes_starts(file, BYTES_LIT("\xff\xfe")) || file.p[1] == 0 ? "UTF-16LE" : NULL;
}

struct bytes vobject_decode_file(struct bytes file, struct buffer *scratch)
{
	const char *charset = wide_charset_of(file);

	if (charset != NULL)
		(void)charset_to_utf8(bytes_of(charset), file, scratch);
	else if (bytes_find(file, '\n') == file.n)
		buffer_add(scratch, file);
	else
		return file;
	if (bytes_find(buffer_bytes(scratch), '\n') == scratch->n) {
		for (size_t i = 0; i < scratch->n; i++)
			scratch->p[i] = scratch->p[i] == '\r' ? '\n' : scratch->p[i];
	}
	return buffer_bytes(scratch);
}
