/* fe_lmtp_probe.c - a probe that Postfix brings back (mail_path.h). It is always accepted, also after its round has
 * ended, so that none stays in the queue. It is neither traced nor counted. */
#include <stdio.h>

#include "fe_lmtp_session.h"
#include "fe_part.h"
#include "probe_address.h"

bool fe_lmtp_probe_rcpt(struct fe_lmtp *s, struct bytes address)
{
	struct bytes id = BYTES_NONE;

	if (!probe_address_id(address, &id) && s->probe_id[0] == '\0')
		return false;
	if (s->probe_id[0] != '\0' || s->rcpt_count > 0) {
		line_session_reply(&s->line, "452 4.5.3 a probe has only one recipient");
	} else if (s->from.n > 0) {
		fe_lmtp_verdict(s, address, NULL, "550 5.1.1 no such mailbox");
	} else {
		(void)snprintf(s->probe_id, sizeof(s->probe_id), "%.*s", BYTES_FMT(id));
		line_session_reply(&s->line, "250 2.1.5 ok");
	}
	return true;
}

void fe_lmtp_probe_end(struct fe_lmtp *s)
{
	if (!s->is_over_size && s->no_room == NULL) {
		FE_PARTS_EACH (part, s->fe, receive_probe)
			part->receive_probe(s->base.shard, bytes_of(s->probe_id), buffer_bytes(&s->body));
	}
	line_session_reply(&s->line, "250 2.0.0 the probe is discarded");
	fe_lmtp_reset(s);
}
