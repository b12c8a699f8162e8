/* vobject_file.h - reads an imported file of events or cards as a list of items, each of which can be malformed without
 * affecting the others. Pure. */
#ifndef ROOST_PROTOCOL_DAV_VOBJECT_FILE_H
#define ROOST_PROTOCOL_DAV_VOBJECT_FILE_H

#include "map.h"
#include "vobject_version.h"

/* A card, a zone, or one component of an event or a task. */
struct vfile_piece {
	struct bytes text;   /* vobject_parse() accepts it, unless it has a PROBLEM */
	const char *problem; /* may be NULL */
	size_t line;
	size_t calendar; /* the number of its VCALENDAR */
	uint64_t hash;   /* of TEXT */
	struct vversion version;
	struct vfile_piece *next;
};

/* A card, or all components with one UID. */
struct vfile_item {
	struct bytes uid, title; /* as in the file, so they can be empty or in any charset */
	const char *problem;     /* why it cannot be imported, with the number of a line; or NULL */
	size_t outdated;         /* the number of earlier versions that were left out */
	struct vfile_piece *first, *last;
	struct vfile_item *next;
};

/* RESOURCE is the text to store, unless ITEM has a problem. Return false to stop. */
typedef bool vfile_item_fn(void *arg, const struct vfile_item *item, struct bytes resource);

struct vfile {
	struct vfile_item *items;
	struct arena arena;

	/* Private. */
	struct buffer decoded;
	struct bytes rest;
	struct bytes refused_method; /* of the current VCALENDAR; usually empty */
	size_t line, calendar, count;
	bool has_cards, is_recognized, is_in_calendar;
	struct vfile_item **tail;
	struct map by_uid, by_instance, zones;
};

/* *F borrows from FILE, and must be closed in either case. False with WHY: FILE has another format or too many parts.
 */
bool vfile_read(struct vfile *f, struct bytes file, bool has_cards, struct fault *why);
void vfile_close(struct vfile *f);
/* The VTIMEZONE with the name ID in the VCALENDAR of USER, or NULL. */
struct vfile_piece *vfile_zone(const struct vfile *f, const struct vfile_piece *user, struct bytes id, struct arena *a);

#endif
