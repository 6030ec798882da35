//! The part of a plan that only its stack understands.

use std::any::Any;
use std::fmt;
use std::sync::Arc;

/// A stack's description of the cluster in a plan, such as Corosync's configuration. Its type is
/// erased, so that plans do not depend on any stack. The default is empty, for stacks that derive
/// the description from the seed again.
#[derive(Clone)]
pub struct AnyShape(Arc<dyn ErasedShape>);

impl AnyShape {
    pub fn new<T: Any + fmt::Debug + PartialEq + Send + Sync>(shape: T) -> Self {
        Self(Arc::new(shape))
    }

    /// # Panics
    /// If the shape has another type, which means that the plan belongs to another stack.
    pub fn get<T: Any>(&self) -> &T {
        let shape: &dyn Any = &*self.0;
        shape.downcast_ref().expect("the plan belongs to another stack")
    }
}

impl Default for AnyShape {
    fn default() -> Self {
        Self::new(())
    }
}

impl fmt::Debug for AnyShape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl PartialEq for AnyShape {
    fn eq(&self, other: &Self) -> bool {
        ErasedShape::equals(&*self.0, &*other.0)
    }
}

impl Eq for AnyShape {}

trait ErasedShape: Any + fmt::Debug + Send + Sync {
    fn equals(&self, other: &dyn Any) -> bool;
}

impl<T: Any + fmt::Debug + PartialEq + Send + Sync> ErasedShape for T {
    fn equals(&self, other: &dyn Any) -> bool {
        other.downcast_ref() == Some(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shape_keeps_its_value_its_equality_and_its_debug_text() {
        let shape = AnyShape::new(Some(7_u32));
        assert_eq!(shape.get::<Option<u32>>(), &Some(7));
        assert_eq!(shape, AnyShape::new(Some(7_u32)));
        assert_ne!(shape, AnyShape::new(Some(8_u32)));
        assert_ne!(shape, AnyShape::default());
        assert_eq!(format!("{shape:?}"), "Some(7)");
    }
}
