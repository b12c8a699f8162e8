/* names_deleted.c - the names under which mailboxes are kept that users do not see: deleted ones, and those that come
 * from another server. */
#include "names.h"

#define DELETED "DELETED."
#define DELETED_TIME 8 /* hexadecimal digits */
#define DAY_S 86400
#define MOVING "MOVING."
#define MOVING_NUMBER 16

static bool is_hex_digit(uint8_t c)
{
	return ascii_is_digit(c) || (c >= 'A' && c <= 'F');
}

bool names_is_deleted(struct bytes internal, struct bytes *name_r, int64_t *time_r)
{
	const size_t before = sizeof(DELETED) - 1, behind = DELETED_TIME + 1;
	uint32_t time = 0;

	if (internal.n <= before + behind || !bytes_starts(internal, BYTES_LIT(DELETED)) ||
	    internal.p[internal.n - behind] != '.')
		return false;
	for (size_t i = internal.n - DELETED_TIME; i < internal.n; i++) {
		uint8_t c = internal.p[i];

		if (!is_hex_digit(c))
			return false;
		time = time << 4 | (uint32_t)(ascii_is_digit(c) ? c - '0' : c - 'A' + 10);
	}
	if (name_r != NULL)
		*name_r = bytes_sub(internal, before, internal.n - before - behind);
	if (time_r != NULL)
		*time_r = time;
	return true;
}

bool names_is_stale(struct bytes internal, struct bytes *name_r)
{
	int64_t time;

	return names_is_deleted(internal, name_r, &time) && time < DAY_S;
}

/* Append at most MOST bytes of NAME that still are a name: a run of modified UTF-7 that is cut gets its end. */
static void add_beginning(struct bytes name, size_t most, struct buffer *to)
{
	const size_t start = to->n;

	for (size_t n = name.n < most ? name.n : most; n > 0; n--) {
		struct bytes part = bytes_sub(name, 0, n);
		size_t run = bytes_rfind(part, '&');

		buffer_add(to, part);
		if (run < n && bytes_find(bytes_from(part, run), '-') == n - run)
			buffer_add_u8(to, '-');
		if (to->n - start <= most && part.p[n - 1] != '.' &&
		    names_is_mutf7(bytes_from(buffer_bytes(to), start)))
			return;
		to->n = start;
	}
	buffer_add(to, bytes_sub(name, 0, name.n < most ? name.n : most)); /* it was no modified UTF-7 before */
}

void names_add_deleted(struct bytes internal, int64_t time, struct buffer *to)
{
	const size_t most = NAMES_MAX - (sizeof(DELETED) - 1) - 1 - DELETED_TIME;
	size_t at;
	struct bytes owner = names_owner_level(internal, &at);
	/* A login is no modified UTF-7, and its beginning is another user's name. */
	size_t kept = !names_is_mutf7(owner) && at + owner.n < most ? at + owner.n : 0;

	buffer_add_str(to, DELETED);
	buffer_add(to, bytes_sub(internal, 0, kept));
	add_beginning(bytes_from(internal, kept), most - kept, to);
	buffer_addf(to, ".%08X", (unsigned)time);
}

void names_add_moving(struct bytes internal, uint64_t mailbox, struct buffer *to)
{
	buffer_add_str(to, MOVING);
	add_beginning(internal, NAMES_MAX - (sizeof(MOVING) - 1) - 1 - MOVING_NUMBER, to);
	buffer_addf(to, ".%016llX", (unsigned long long)mailbox);
}

bool names_is_standby(struct bytes internal)
{
	return bytes_starts(internal, BYTES_LIT(NAMES_STANDBY));
}

bool names_is_moving(struct bytes internal)
{
	const size_t before = sizeof(MOVING) - 1, behind = MOVING_NUMBER + 1;

	if (names_is_standby(internal))
		return true;
	if (internal.n <= before + behind || !bytes_starts(internal, BYTES_LIT(MOVING)) ||
	    internal.p[internal.n - behind] != '.')
		return false;
	for (size_t i = internal.n - MOVING_NUMBER; i < internal.n; i++) {
		if (!is_hex_digit(internal.p[i]))
			return false;
	}
	return true;
}
