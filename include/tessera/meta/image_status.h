#ifndef TESSERA_META_IMAGE_STATUS_H
#define TESSERA_META_IMAGE_STATUS_H

#include "tessera/base/image_status.h"

#endif
