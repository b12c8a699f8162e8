/* fe_imap_program.c - works around the faults of clients by hiding extensions from them. The commands of a hidden
 * extension still work, and backends offer the frontend everything. */
#include "fe_imap_program.h"

#include <stdlib.h>

#include "fe_imap.h"
#include "fe_imap_link.h"
#include "imap_outline.h"
#include "imap_suppress.h"

#define MAX_PROGRAM_NAME 64 /* bytes */

static void set_program_name(struct fe_program *p, struct bytes name)
{
	struct buffer shown = { 0 };

	(void)imap_outline_add_text(&shown, name, MAX_PROGRAM_NAME); /* a long name is cut */
	free(p->name);
	p->name = bytes_to_str(buffer_bytes(&shown));
	buffer_fini(&shown);
}

/* A backend cannot disable an extension, so the session needs new links. It cannot change them while they have a
 * selected mailbox or report events. */
static void withdraw_uidonly(struct fe_imap *s)
{
	if ((s->features & IMAP_F_UIDONLY) == 0 || fe_has_selected(s) || s->notify != NULL)
		return;
	s->features &= ~(unsigned)IMAP_F_UIDONLY;
	LIST_EACH(m, &s->links)
	imap_link_drop(LIST_OBJECT(m, struct imap_link, in_session));
}

/* The service behind the new Outlook enables UIDONLY wherever it is announced, and then fetches by message number. */
static void note_microsoft(struct fe_imap *s)
{
	if (s->program.misuses_uidonly)
		return;
	s->program.misuses_uidonly = true;
	withdraw_uidonly(s);
	if (s->user != NULL)
		fe_auth_tell_capabilities(s);
}

void fe_program_note(struct fe_imap *s, struct bytes key, struct bytes value)
{
	const bool is_name = bytes_equal_nocase_str(key, "name");

	if (is_name && value.n > 0)
		set_program_name(&s->program, value);
	if ((is_name || bytes_equal_nocase_str(key, "vendor")) && bytes_starts_nocase(value, BYTES_LIT("Microsoft")))
		note_microsoft(s);
}

bool fe_program_hides(const struct fe_imap *s, struct bytes capability)
{
	if (s->program.misuses_uidonly && bytes_equal_nocase_str(capability, "UIDONLY"))
		return true;
	return imap_is_suppressed(config_words(fe_imap_frontend(s)->config, "suppress_capabilities"), capability);
}

bool fe_program_check_config(const struct config *c, struct fault *why)
{
	struct bytes name;

	for (size_t i = 0; config_word(c, "suppress_capabilities", i, &name); i++) {
		const char *refusal = imap_suppress_refusal(name);

		if (refusal != NULL)
			return config_fault(c, "suppress_capabilities", why, "%.*s cannot be hidden: %s",
			                    BYTES_FMT(name), refusal);
	}
	return true;
}
