/* url.c - the mailbox as its reader names it, the message by its UID, the section as FETCH would give it. */
#include "url.h"

#include "selected.h"
#include "fetch_answer.h"
#include "policy.h"

struct url_reader url_reader_of(const struct session *s)
{
	struct url_reader r = { s->user, s->state == SESSION_SELECTED ? s->selected : NULL,
		                s->backend->limits->frame.messages };

	r.user.names.is_utf8 = true; /* RFC 5092 section 4 */
	return r;
}

bool url_is_here(const struct config *cfg, const struct imap_url *u)
{
	struct bytes word;

	if (!u->has_server)
		return true;
	for (size_t i = 0; config_word(cfg, "imap_url_hosts", i, &word); i++) {
		if (bytes_equal_str(word, "*") || bytes_equal_nocase(word, u->host))
			return true;
	}
	return false;
}

static enum url_result url_result_of(enum store_result result)
{
	return result == STORE_OK ? URL_READ : result == STORE_NO_MAILBOX ? URL_BAD : URL_FAILED;
}

enum url_result url_mailbox(struct store_view *v, const struct url_reader *r, const struct imap_url *u,
                            struct mailbox *m_r, acl_rights_t *rights_r, struct fault *why)
{
	struct buffer internal = { 0 };
	enum url_result result = URL_BAD;

	*rights_r = 0;
	if (u->mailbox.p == NULL) {
		if (r->selected == NULL)
			return URL_BAD;
		*rights_r = r->selected->rights;
		return url_result_of(selected_mailbox(r->selected, v, m_r, why));
	}
	if (names_to_internal(&r->user.names, u->mailbox, &internal, why)) {
		struct bytes name = buffer_bytes(&internal);

		result = !r->user.names.is_admin && names_is_deleted(name, NULL, NULL)
		                 ? URL_BAD
		                 : url_result_of(store_view_mailbox(v, name, m_r, why));
		if (result == URL_READ)
			*rights_r = mail_rights(&r->user, name, m_r->acl);
	}
	buffer_fini(&internal);
	return result == URL_READ && u->uidvalidity != 0 && u->uidvalidity != m_r->uidvalidity ? URL_BAD : result;
}

enum url_result url_open(struct store_view *v, struct url_reader *r, const struct imap_url *u,
                         struct body_reader *reader, struct part_reader *section_r, struct fault *why)
{
	const struct part_spec spec = fetch_part_spec(&u->section);
	struct bytes structure = BYTES_NONE;
	struct body_handle body;
	struct part_place place;
	struct mailbox m;
	struct message msg;
	acl_rights_t rights;
	enum url_result result = url_mailbox(v, r, u, &m, &rights, why);

	if (result == URL_READ && !access_grants(MAY_READ, rights))
		result = URL_BAD;
	if (result == URL_READ)
		result = url_result_of(store_view_message(v, m.id, u->uid, &msg, why));
	if (result == URL_READ && part_needs_structure(&spec))
		result = url_result_of(store_view_summary(v, &msg, &structure, why));
	if (result != URL_READ)
		return result;
	if (!part_find(&spec, msg.size, structure, &place))
		return URL_BAD;
	if (body_of(v, &msg, &body, why) != BODY_OK)
		return URL_FAILED;
	part_open(section_r, reader, &body, &spec, &place);
	if (place.source.len > r->budget)
		return URL_TOO_BIG;
	r->budget -= (size_t)place.source.len;
	return URL_READ;
}
