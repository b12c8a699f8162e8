/* position_line.c - writes and parses the line "* XPOSITION number". */
#include "position_line.h"

#include <stdio.h>

#include "registry_position.h"

#define POSITION_PREFIX "* XPOSITION "
#define MAX_POSITION_LINE (sizeof(POSITION_PREFIX "18446744073709551615\r\n") - 1)

static void write_position_line(struct conn *c, uint64_t position)
{
	char line[MAX_POSITION_LINE + 1];

	(void)snprintf(line, sizeof(line), POSITION_PREFIX "%llu\r\n", (unsigned long long)position);
	conn_write(c, bytes_of(line));
}

void position_line_send(struct position_sender *s, struct conn *c)
{
	uint64_t position;

	if (!s->is_offered)
		return;
	if (s->wants_causes)
		write_position_line(c, POSITION_FOR_CAUSES);
	s->wants_causes = false;
	position = registry_position();
	if (position <= s->sent)
		return;
	s->sent = position;
	write_position_line(c, position);
}

enum position_line_result position_line_parse(struct bytes input, uint64_t *position_r, size_t *size_r)
{
	const struct bytes prefix = BYTES_LIT(POSITION_PREFIX), start = bytes_sub(input, 0, MAX_POSITION_LINE);
	size_t end;

	if (!bytes_starts(start, prefix))
		return bytes_starts(prefix, start) ? POSITION_LINE_PARTIAL : POSITION_LINE_NONE;
	end = bytes_find(start, '\n');
	if (end == start.n)
		return start.n < MAX_POSITION_LINE ? POSITION_LINE_PARTIAL : POSITION_LINE_NONE;
	if (start.p[end - 1] != '\r' ||
	    !bytes_to_u64(bytes_sub(start, prefix.n, end - 1 - prefix.n), UINT64_MAX, position_r))
		return POSITION_LINE_NONE;
	*size_r = end + 1;
	return POSITION_LINE_FOUND;
}
