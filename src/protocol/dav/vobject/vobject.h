/* vobject.h - the content lines of iCalendar (RFC 5545 section 3.1) and vCard as a tree. Pure.
 *
 * The reader accepts what devices write: bare LF, a fold inside a character, empty lines, a byte order mark, a missing
 * last line end, and the nameless parameters and quoted-printable lines of vCard 2.1. A tree borrows from its text, and
 * is written back byte for byte, except for the lines that were changed. Names are compared without case. */
#ifndef ROOST_PROTOCOL_DAV_VOBJECT_H
#define ROOST_PROTOCOL_DAV_VOBJECT_H

#include "arena.h"
#include "buffer.h"
#include "fault.h"

#define VOBJECT_MAX_DEPTH 8
#define VOBJECT_MAX_ITEMS 200000 /* lines and parameters of one object */
#define VOBJECT_MAX_PARAMETER_NAME 200

/* A parameter with several values appears once for each. The value has no quotes, and RFC 6868 is undone. A
 * nameless parameter gets the name ENCODING or TYPE. A quoted-printable value loses only its soft line breaks. */
struct vparameter {
	struct bytes name, value;
	struct vparameter *next;
};

struct vproperty {
	struct bytes group; /* "item1" of "item1.EMAIL"; may be empty */
	struct bytes name;
	struct vparameter *parameters;
	struct bytes value; /* unfolded, but still escaped */
	struct vproperty *next;
	/* Private members follow. */
	struct bytes source; /* the line as it was read; empty after a change */
	struct vproperty *previous;
	struct vparameter *last_parameter;
	size_t children_before; /* components that precede it in the text */
};

struct vcomponent {
	struct bytes name;
	struct vproperty *properties;
	struct vcomponent *children, *next, *parent;
	/* Private members follow. */
	struct bytes begin, end; /* these lines as they were read */
	struct vproperty *last_property;
	struct vcomponent *last_child, *previous;
};

/* Read the next top-level component from *TEXT, into A, and advance *TEXT. NULL with WHY (FAULT_CLIENT, which names the
 * line), or with its kind FAULT_NONE at the end. Unfolded lines may be in any charset. */
struct vcomponent *vobject_next(struct bytes *text, struct arena *a, struct fault *why);
/* The same for a text that must be exactly one component. NULL always has a WHY. */
struct vcomponent *vobject_parse(struct bytes text, struct arena *a, struct fault *why);
/* The same for a part of a file, which begins at line FIRST_LINE. */
struct vcomponent *vobject_parse_part(struct bytes text, size_t first_line, struct arena *a, struct fault *why);
/* Append the lines of TEXT that are not empty, each with LINE_END. */
void vobject_add_lines(struct buffer *to, struct bytes text, const char *line_end);
/* Append C. New lines are folded, and end as the lines of its text do. */
void vobject_write(struct buffer *to, const struct vcomponent *c);
/* Append TEXT with each fold that is inside a character moved behind it, so that it is valid UTF-8 for XML and JSON. */
void vobject_repair_folds(struct buffer *to, struct bytes text);

/* ---- reading. A NULL component or property has nothing. NULL or empty: there is none ---- */

bool vcomponent_is(const struct vcomponent *c, const char *name);
struct vcomponent *vobject_child(const struct vcomponent *c, const char *name);
struct vproperty *vobject_property(const struct vcomponent *c, const char *name);
/* The next sibling with the same name. */
struct vcomponent *vcomponent_next_like(const struct vcomponent *c);
struct vproperty *vproperty_next_like(const struct vproperty *p);
struct bytes vobject_value(const struct vcomponent *c, const char *property);
struct bytes vproperty_parameter(const struct vproperty *p, const char *name);
/* Whether TEXT is UTF-8 without NUL, as all stored data must be. */
bool vobject_is_text(struct bytes text);
/* A TEXT value without its escapes, and the reverse. The result is the argument, or is in A. */
struct bytes vobject_unescape(struct bytes value, struct arena *a);
struct bytes vobject_escape(struct bytes text, struct arena *a);
/* Take the part of *VALUE before the next SEPARATOR that is not escaped. False: the last part has been taken. */
bool vobject_split(struct bytes *value, uint8_t separator, struct bytes *part_r);

/* ---- changing. Names and values are borrowed; a value is escaped already, and cannot add a line. Change the
 * lists only through these functions. A removed item keeps its NEXT until it is added again ---- */

struct vcomponent *vcomponent_new(const char *name, struct arena *a);
/* Deep copies, which belong to no component. They borrow the same names and values. */
struct vcomponent *vcomponent_copy(const struct vcomponent *c, struct arena *a);
struct vproperty *vproperty_copy(const struct vproperty *p, struct arena *a);
void vobject_add_child(struct vcomponent *c, struct vcomponent *child);
void vobject_remove_child(struct vcomponent *c, struct vcomponent *child);
void vobject_add_property(struct vcomponent *c, struct vproperty *p);
void vobject_remove_property(struct vcomponent *c, struct vproperty *p);
/* Add a property; change the value of the first with NAME, or add one; remove all with NAME. */
struct vproperty *vobject_add(struct vcomponent *c, const char *name, struct bytes value, struct arena *a);
struct vproperty *vobject_set(struct vcomponent *c, const char *name, struct bytes value, struct arena *a);
void vobject_remove(struct vcomponent *c, const char *name);
void vproperty_set_value(struct vproperty *p, struct bytes value);
/* Replace all values of the parameter NAME, or remove it if VALUE is empty; add a further value. */
void vproperty_set_parameter(struct vproperty *p, const char *name, struct bytes value, struct arena *a);
void vproperty_add_parameter(struct vproperty *p, const char *name, struct bytes value, struct arena *a);

#endif
