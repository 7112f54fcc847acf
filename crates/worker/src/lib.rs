//! Work that runs beside the log: thumbnails and scanning of files.
