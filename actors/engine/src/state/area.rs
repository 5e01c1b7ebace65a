//! The handle through which an area changes a customer.
//!
//! Below [`crate::turn`], no area holds a `&mut Customer`. It holds its handle, which reads the whole customer, but lends out only the
//! area's own sections and the handles of the areas that it calls.

/// Declares an area's handle: `accessor: Handle`, the sections that it `changes`, and the lower areas that it `calls`.
macro_rules! area {
    (
        $accessor:ident: $handle:ident
        changes { $($section_mut:ident: $section:ident as $section_type:ty,)* }
        calls { $($lower_accessor:ident: $lower:ident,)* }
    ) => {
        pub use handle::$handle;

        // A module of its own, so that the area can't reach the private field.
        mod handle {
            use super::*;
            use $crate::state::Customer;

            /// A customer, as this area may change it.
            pub struct $handle<'a>(&'a mut Customer);

            impl Customer {
                pub fn $accessor(&mut self) -> $handle<'_> {
                    $handle(self)
                }
            }

            impl std::ops::Deref for $handle<'_> {
                type Target = Customer;

                fn deref(&self) -> &Customer {
                    self.0
                }
            }

            impl $handle<'_> {
                $(pub(super) fn $section_mut(&mut self) -> &mut $section_type {
                    &mut self.0.$section
                })*

                $(pub(super) fn $lower_accessor(&mut self) -> $lower<'_> {
                    self.0.$lower_accessor()
                })*
            }

            #[allow(dead_code, reason = "every area may use these, but not each one does")]
            impl $handle<'_> {
                /// The ids of recent calls, which belong to whichever area handles the call.
                pub(super) fn recent_mut(&mut self) -> &mut $crate::state::dedupe::RecentIds {
                    &mut self.0.recent
                }

                /// Drops the top recommendations that were only shown, because an input of decisions has changed.
                pub(crate) fn invalidate_recommendations(&mut self) {
                    if !self.0.recommendations.is_empty() {
                        self.0.recommendations.clear();
                    }
                }

                /// Undoes every change since this copy was taken.
                pub(super) fn roll_back(&mut self, earlier: Customer) {
                    *self.0 = earlier;
                }
            }
        }
    };
}

pub(crate) use area;
