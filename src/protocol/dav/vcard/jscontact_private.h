/* jscontact_private.h - the table that maps properties to members. It knows only the forms of vCard 4.0. */
#ifndef ROOST_PROTOCOL_DAV_JSCONTACT_PRIVATE_H
#define ROOST_PROTOCOL_DAV_JSCONTACT_PRIVATE_H

#include "jscontact.h"
#include "vcard_line.h"

#define CARD_MAX_PARAMETERS 100 /* of a line that is converted */
#define CARD_MAX_COMPONENTS 100 /* of a name, an address or an organization, and values of NICKNAME */

struct card_row;

/* The value of a property as members of an *entry*: the JSON object that stands for one line. READ removes the
 * parameters that it has used. False: the value cannot be converted; the entry is invalid. */
struct card_form {
	bool (*read)(const struct card_row *row, struct vproperty *p, json_t *entry, struct arena *a);
	bool (*write)(const struct card_row *row, json_t *entry, struct vproperty *p, struct arena *a);
};

extern const struct card_form card_text_form, card_word_form, card_uri_form, card_phone_form, card_media_form,
	card_service_form, card_time_form, card_date_form, card_keywords_form, card_full_name_form, card_name_form,
	card_address_form, card_organization_form;

enum card_placement {
	CARD_MERGED,   /* the entry's members belong to the object at the path */
	CARD_BY_ID,    /* the object at the path maps ids to entries */
	CARD_BY_VALUE, /* it maps the values of the lines to entries, or to true if the row has no member */
};

struct card_row {
	const char *name;
	enum card_placement placement;
	const char *path;   /* in the Card, with slashes */
	const char *member; /* of the entry, for the value */
	const struct card_form *form;
	const char *parameters; /* those that it converts, separated by spaces. X-ABLABEL stands for a grouped label */
	const char *kind;       /* tells rows with the same path apart */
};

/* The last has a NULL name. Rows with the same path are adjacent, unless they are CARD_MERGED. */
extern const struct card_row card_rows[];

/* The row for ENTRY among those with the path of FIRST. NULL: vCard has no such kind. */
const struct card_row *card_row_for(const struct card_row *first, const json_t *entry);
/* A new entry for P, whose parameters are consumed. NULL: it cannot be converted. */
json_t *card_entry_read(const struct card_row *row, struct vproperty *p, struct arena *a);
/* The line for ENTRY, which belongs to no card. KEY is used by CARD_BY_VALUE. NULL: ENTRY is invalid. */
struct vproperty *card_entry_write(const struct card_row *row, struct bytes key, json_t *entry, struct arena *a);

/* The parameters of P as in jCard (RFC 7095), and the reverse. */
json_t *card_parameters_read(const struct vproperty *p, struct arena *a);
bool card_parameters_write(json_t *parameters, struct vproperty *p, struct arena *a);
/* Whether NAME can be that of a property, a parameter or a group. */
bool card_is_name(struct bytes name);
struct bytes card_with_case(struct bytes text, uint8_t (*convert)(uint8_t c), struct arena *a);

/* The member at PATH, or NULL if it is missing or null; the object there, which is added if it is missing. */
json_t *card_member_at(const json_t *object, const char *path);
json_t *card_object_at(json_t *object, struct bytes path);
/* Set *TEXT_R to the string VALUE, without control characters. False: it is no string. */
bool card_string(const json_t *value, struct arena *a, struct bytes *text_r);
struct bytes card_json_text(const json_t *value, struct arena *a);
/* A new UTCDate for a timestamp, or NULL; and the reverse, which is empty for anything else. */
json_t *card_time_read(struct bytes timestamp, struct arena *a);
struct bytes card_time_write(const json_t *date, struct arena *a);

/* ---- a complete card ---- */

struct card_line {
	struct vproperty *stored;
	const struct card_row *row; /* NULL: it is in vCardProps, or is a label */
	struct bytes key;           /* empty for CARD_MERGED */
	json_t *entry;              /* for a line in vCardProps, its element */
	struct card_line *label;
	struct bytes part; /* the escaped value, if the line has several; it then appears once for each */
	bool is_label;     /* of another line */
	bool needs_id;     /* its key depends on other lines */
};

struct card_lines {
	struct card_line *at;
	size_t count, cap;
};

/* Take the items of P from *BUDGET, which begins as JSCONTACT_MAX_ITEMS. False: there are too few, and it stays. */
bool card_line_fits(const struct vproperty *p, size_t *budget);
/* Whether FN has DERIVED, but no longer the derived value, because a CardDAV client has changed it. */
bool card_name_is_edited(const struct vcomponent *card, struct arena *a);
/* The key of the MEMBER line P, and the reverse. HAS_URN is card_uid_is_urn() of its card. */
bool card_uid_is_urn(const struct vcomponent *card);
struct bytes card_member_read(const struct vproperty *p, bool has_urn, struct arena *a);
void card_member_write(struct vproperty *p, bool has_urn, struct arena *a);

/* Convert each line of CARD. WANTED is as for jscontact_read(). The entries live as long as A. */
struct card_lines card_lines_read(const struct vcomponent *card, const char *wanted, struct arena *a);
/* A new Card with their entries, before any JSPROP is applied. */
json_t *card_of_lines(const struct card_lines *lines);
/* A copy of a line of a card with that version, in the form of 4.0. */
struct vproperty *card_line_in_4(const struct vproperty *p, enum vcard_version version, struct arena *a);

/* A new element of vCardProps; and make the LINES of CARD that are in vCardProps match AFTER. False: it is invalid. */
json_t *card_other_read(const struct vproperty *stored, enum vcard_version version, struct arena *a);
bool card_others_write(struct vcomponent *card, const struct card_lines *lines, json_t *after, struct arena *a);

/* Apply the JSPROP lines of CARD to OBJECT. */
void card_extras_read(const struct vcomponent *card, json_t *object, struct arena *a);
/* Make the JSPROP lines of CARD supply what WANTED has beyond CONVERTED. Returns as jscontact_write(). */
const char *card_extras_write(struct vcomponent *card, json_t *converted, json_t *wanted, struct arena *a);

#endif
