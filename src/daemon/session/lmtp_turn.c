/* lmtp_turn.c - names the places of deliveries. A name begins with a tab, which no user's name has. */
#include "lmtp_turn.h"

#include "fair_queue.h"
#include "subaddress.h"

#define MAX_NAMED_LOCAL_PART 64

/* MAIL, RCPT and DATA. They are one short request, and their recipient is not known before the second. On a busy host
 * the slice can end among them only because another process has had the processor. */
#define COMMANDS_OF_ONE_DELIVERY 3

void lmtp_turn_name(struct bytes address, char name_r[LMTP_TURN_NAME_SIZE])
{
	const size_t at = bytes_rfind(address, '@');
	const struct bytes user = bytes_sub(subaddress_name(address), 0, MAX_NAMED_LOCAL_PART);
	const struct bytes domain = bytes_sub(bytes_from(address, at), 0, LMTP_TURN_NAME_SIZE - user.n - 2);

	name_r[0] = '\t';
	bytes_lower((uint8_t *)name_r + 1, user);
	bytes_lower((uint8_t *)name_r + 1 + user.n, domain);
	name_r[1 + user.n + domain.n] = '\0';
}

uint64_t lmtp_turn_key(struct bytes address)
{
	char name[LMTP_TURN_NAME_SIZE];

	lmtp_turn_name(address, name);
	return fair_key(bytes_of(name));
}

bool lmtp_slice_allows_command(struct lmtp_slice *slice, struct line_session *s, const char *turn_name)
{
	if (slice->commands++ < COMMANDS_OF_ONE_DELIVERY)
		return true;
	if (turn_name[0] == '\0')
		return line_session_has_time(s, slice->until_ns);
	return conn_has_time(s->conn, slice->until_ns, turn_name);
}
