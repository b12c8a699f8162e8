/* fe_imap_enable.c - ENABLE (RFC 5161) through a frontend. */
#include "fe_imap.h"
#include "fe_imap_command.h"
#include "fe_imap_link.h"

/* What the command means to enable of that which is offered; the rest is passed over (RFC 5161 section 3.1). */
static unsigned features_of(const struct fe_imap *s)
{
	unsigned features = 0;

	for (size_t i = 0; i < s->cmd.c.word_count; i++) {
		const unsigned named = imap_feature_of(s->cmd.c.words[i]);

		if ((named & ~features) != 0 && !fe_program_hides(s, s->cmd.c.words[i]))
			features |= named;
	}
	if (!s->is_admin || s->selected.link != NULL)
		features &= ~(unsigned)IMAP_F_OWNER_SEEN;
	return features &
	       (capabilities_features(fe_imap_frontend(s)->capabilities) | IMAP_F_OWNER_SEEN | IMAP_F_STANDARD);
}

static void enable(struct fe_imap *s, unsigned features)
{
	s->features |= features;
	s->names.is_utf8 = (s->features & (IMAP_F_REV2 | IMAP_F_UTF8)) != 0;
}

/* The backends are told with the next command that goes there; now, where they speak without one. */
static enum fe_step enable_here(struct fe_imap *s)
{
	struct buffer out = { 0 };
	unsigned features = features_of(s);

	buffer_add_str(&out, "* ENABLED");
	/* XOWNERSEEN takes effect on every server that has it, but is confirmed only if all do. */
	imap_write_features(&out, features & ~s->features &
	                                  (capabilities_features(fe_imap_frontend(s)->capabilities) | IMAP_F_STANDARD));
	buffer_add_str(&out, "\r\n");
	conn_write_buffer(s->conn, &out);
	enable(s, features);
	fe_imap_enable_all(s);
	return fe_imap_reply(s, "OK", "done");
}

/* The selected mailbox's server has to say more than that; it is asked for what is offered, which it has. */
static enum fe_step enable_selected(struct fe_imap *s)
{
	unsigned features = features_of(s);
	struct buffer command = { 0 };

	imap_link_enable(s->selected.link);
	buffer_add(&command, s->cmd.c.tag);
	buffer_add_str(&command, " ENABLE");
	imap_write_features(&command, features);
	buffer_add_str(&command, features == 0 ? " X-NONE\r\n" : "\r\n");
	fe_imap_replace_raw(s, &command);
	enable(s, features);
	s->selected.link->features |= features;
	fe_imap_enable_all(s);
	return fe_to_selected(s);
}

void fe_imap_enable_all(struct fe_imap *s)
{
	if (s->notify == NULL)
		return;
	LIST_EACH(m, &s->links)
	{
		struct imap_link *l = LIST_OBJECT(m, struct imap_link, in_session);

		if (fe_link_is_ready(&l->base))
			imap_link_enable(l);
	}
}

enum fe_step fe_cmd_enable(struct fe_imap *s)
{
	return s->selected.link != NULL ? enable_selected(s) : enable_here(s);
}
