/* csync_write.c - values in the shortest form that holds them. */
#include "csync_write.h"

#include <string.h>

#define QUOTED_MAX 1024

static void begin_value(struct csync_writer *w, const char *key)
{
	if (w->needs_blank)
		buffer_add_u8(w->out, ' ');
	if (key != NULL) {
		buffer_add_str(w->out, key);
		buffer_add_u8(w->out, ' ');
	}
	w->needs_blank = true;
}

static bool is_plain_without(struct bytes text, const char *specials)
{
	for (size_t i = 0; i < text.n; i++)
		if (text.p[i] < ' ' || text.p[i] > '~' || strchr(specials, text.p[i]) != NULL)
			return false;
	return text.n <= QUOTED_MAX;
}

static bool fits_atom(struct bytes text)
{
	return text.n > 0 && is_plain_without(text, " (){}%*\"\\") && !bytes_equal_nocase_str(text, "NIL");
}

void csync_put_words(struct csync_writer *w, const char *words)
{
	begin_value(w, NULL);
	buffer_add_str(w->out, words);
}

void csync_put_text(struct csync_writer *w, const char *key, struct bytes text)
{
	begin_value(w, key);
	if (fits_atom(text)) {
		buffer_add(w->out, text);
	} else if (is_plain_without(text, "\"\\")) {
		buffer_add_u8(w->out, '"');
		buffer_add(w->out, text);
		buffer_add_u8(w->out, '"');
	} else {
		buffer_addf(w->out, "{%zu%s}\r\n", text.n, w->is_server ? "" : "+");
		buffer_add(w->out, text);
	}
}

void csync_put_flag(struct csync_writer *w, struct bytes flag)
{
	if (bytes_starts(flag, BYTES_LIT("\\")) && fits_atom(bytes_from(flag, 1))) {
		begin_value(w, NULL);
		buffer_add(w->out, flag);
	} else {
		csync_put_text(w, NULL, flag);
	}
}

void csync_put_number(struct csync_writer *w, const char *key, uint64_t number)
{
	begin_value(w, key);
	buffer_add_u64(w->out, number);
}

static void open_with(struct csync_writer *w, const char *key, const char *opening)
{
	begin_value(w, key);
	buffer_add_str(w->out, opening);
	w->needs_blank = false;
}

void csync_open_list(struct csync_writer *w, const char *key)
{
	open_with(w, key, "(");
}

void csync_open_map(struct csync_writer *w, const char *key)
{
	open_with(w, key, "%(");
}

void csync_close(struct csync_writer *w)
{
	buffer_add_u8(w->out, ')');
	w->needs_blank = true;
}

void csync_put_file(struct csync_writer *w, struct bytes partition, struct bytes guid, uint64_t size)
{
	open_with(w, NULL, "%{");
	csync_put_text(w, NULL, partition);
	csync_put_text(w, NULL, guid);
	csync_put_number(w, NULL, size);
	buffer_add_str(w->out, "}\r\n");
}

void csync_end_line(struct csync_writer *w)
{
	buffer_add_str(w->out, "\r\n");
	w->needs_blank = false;
}
