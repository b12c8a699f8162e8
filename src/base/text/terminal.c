/* terminal.c - the standard streams are replaced by filtering ones, so that no command can forget to escape its output.
 */
#include "terminal.h"

#include <stdlib.h>
#include <unistd.h>

#include "utf8.h"

#define UTF8_MAX 4

struct filter {
	FILE *stream, *raw;    /* both NULL: it is not a terminal */
	struct buffer pending; /* the beginning of a character or a CRLF that the next write may complete */
};

static struct filter output, errors;

static bool is_control(uint32_t c)
{
	return (c < ' ' && c != '\t' && c != '\n') || (c >= 0x7f && c <= 0x9f) || (c >= 0x202a && c <= 0x202e) ||
	       (c >= 0x2066 && c <= 0x2069);
}

void terminal_escape(struct buffer *to, struct bytes text)
{
	while (text.n > 0) {
		const size_t size = utf8_valid(text);

		if (bytes_starts(text, BYTES_LIT("\r\n")) || (size > 0 && !is_control(utf8_value(text, size))))
			buffer_add(to, bytes_sub(text, 0, size));
		else if (size > 1)
			buffer_addf(to, "\\u%04x", (unsigned)utf8_value(text, size));
		else
			buffer_addf(to, "\\x%02x", text.p[0]);
		text = bytes_from(text, size > 0 ? size : 1);
	}
}

/* How many bytes of TEXT can be escaped without knowing the bytes that follow. */
static size_t complete_size(struct bytes text)
{
	if (bytes_ends(text, BYTES_LIT("\r")))
		return text.n - 1;
	for (size_t back = 1; back < UTF8_MAX && back <= text.n && text.p[text.n - back] >= 0x80; back++) {
		const size_t start = text.n - back;

		if (text.p[start] >= 0xc0)
			return utf8_valid(bytes_from(text, start)) > 0 ? text.n : start;
	}
	return text.n;
}

/* Write the first SIZE pending bytes. */
static bool write_pending(struct filter *f, size_t size)
{
	struct buffer escaped = { 0 }, rest = { 0 };
	bool ok;

	terminal_escape(&escaped, bytes_sub(buffer_bytes(&f->pending), 0, size));
	ok = escaped.n == 0 || (fwrite(escaped.p, 1, escaped.n, f->raw) == escaped.n && fflush(f->raw) == 0);
	buffer_add(&rest, bytes_from(buffer_bytes(&f->pending), size));
	buffer_fini(&f->pending);
	f->pending = rest;
	buffer_fini(&escaped);
	return ok;
}

static ssize_t write_filtered(void *cookie, const char *data, size_t size)
{
	struct filter *f = cookie;

	buffer_add(&f->pending, bytes_make(data, size));
	return write_pending(f, complete_size(buffer_bytes(&f->pending))) ? (ssize_t)size : 0;
}

static void finish(struct filter *f)
{
	if (f->stream == NULL)
		return;
	flockfile(f->stream);
	(void)fflush(f->stream);
	(void)write_pending(f, f->pending.n);
	funlockfile(f->stream);
}

static void finish_all(void)
{
	finish(&output);
	finish(&errors);
}

/* The stream to use in place of RAW. */
static FILE *protect(struct filter *f, FILE *raw, int buffering)
{
	if (!isatty(fileno(raw)))
		return raw;
	f->raw = raw;
	f->stream = fopencookie(f, "w", (cookie_io_functions_t){ .write = write_filtered });
	if (f->stream == NULL)
		abort(); /* out of memory */
	(void)setvbuf(f->stream, NULL, buffering, 0);
	return f->stream;
}

void terminal_protect(void)
{
	stdout = protect(&output, stdout, _IOLBF);
	stderr = protect(&errors, stderr, _IONBF);
	(void)atexit(finish_all);
}

FILE *terminal_raw(void)
{
	return output.raw != NULL ? output.raw : stdout;
}
