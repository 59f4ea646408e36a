//! What a gateway reports about its workers. The admin port and the commands share these types.

pub use beegate_rest_model::workers::*;
