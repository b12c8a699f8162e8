/* vcard_line.h - single properties of a card, and their forms in the versions of vCard. Pure. Results are in A. */
#ifndef ROOST_PROTOCOL_DAV_VCARD_LINE_H
#define ROOST_PROTOCOL_DAV_VCARD_LINE_H

#include "vobject.h"

enum vcard_version { VCARD_2 = 2, VCARD_3, VCARD_4 };

/* A card without a known VERSION counts as 3.0. */
enum vcard_version vcard_version_of(const struct vcomponent *card);

/* Whether P's name is one of NAMES, which are separated by spaces. */
bool vcard_line_is(const struct vproperty *p, const char *names);
/* Remove all parameters of P, and return the first. */
const struct vparameter *vcard_detach_parameters(struct vproperty *p);
/* Give each value of TYPE a parameter of its own: TYPE="a,b" has two. */
void vcard_split_types(struct vproperty *p, struct arena *a);
/* Remove the parameters NAME that have VALUE, in any case. Returns whether there were any. */
bool vcard_take_parameter(struct vproperty *p, const char *name, const char *value, struct arena *a);
/* TEXT as valid UTF-8, without control characters other than tabs and line feeds. */
struct bytes vcard_clean(struct bytes text, struct arena *a);
/* The same for an escaped value. */
struct bytes vcard_text(struct bytes value, struct arena *a);
/* The content of B, which is freed. */
struct bytes vcard_keep(struct buffer *b, struct arena *a);
/* Split a data: URI in base64. False: URI is something else. */
bool vcard_read_data_uri(struct bytes uri, struct bytes *type_r, struct bytes *base64_r);

/* Replace what only vCard 2.1 has: quoted-printable, charsets, and its escapes. */
void vcard_line_decode(struct vproperty *p, enum vcard_version from, struct arena *a);
/* The name that the property NAME of the other version has in VERSION. */
struct bytes vcard_name_in(enum vcard_version version, struct bytes name);
/* Give P the form of version 3.0 or 4.0. A line that has it already does not change. */
void vcard_line_convert(struct vproperty *p, enum vcard_version to, struct arena *a);
/* Both for all lines of CARD, and add the properties that the version requires. */
void vcard_convert(struct vcomponent *card, enum vcard_version to, struct arena *a);
/* The escaped text for a missing FN: from N, or else from another property that identifies the contact. */
struct bytes vcard_derive_name(const struct vcomponent *card, struct arena *a);

#endif
