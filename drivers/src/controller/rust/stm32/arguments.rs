//! The compiler errors for wrong arguments of `stm32_board!`.

/// Expands to the block if the family and the CAN controllers are valid. Otherwise the block would
/// bury the cause under twenty other errors.
#[doc(hidden)]
#[macro_export]
macro_rules! __stm32_if_supported {
    (G0 $($rest:tt)*) => { $crate::__stm32_if_supported!(@can $($rest)*) };
    (G4 $($rest:tt)*) => { $crate::__stm32_if_supported!(@can $($rest)*) };
    (H7 $($rest:tt)*) => { $crate::__stm32_if_supported!(@can $($rest)*) };
    ($family:ident $($rest:tt)*) => { $crate::__stm32_explain!(@family $family) };

    (@can FDCAN1 FDCAN1 => $block:tt) => { $crate::__stm32_if_supported!(@same) };
    (@can FDCAN2 FDCAN2 => $block:tt) => { $crate::__stm32_if_supported!(@same) };
    (@can FDCAN3 FDCAN3 => $block:tt) => { $crate::__stm32_if_supported!(@same) };
    (@can FDCAN1 $($rest:tt)*) => { $crate::__stm32_if_supported!(@can $($rest)*) };
    (@can FDCAN2 $($rest:tt)*) => { $crate::__stm32_if_supported!(@can $($rest)*) };
    (@can FDCAN3 $($rest:tt)*) => { $crate::__stm32_if_supported!(@can $($rest)*) };
    (@can => $block:tt) => { $block };
    (@can $can:ident $($rest:tt)*) => {
        ::core::compile_error!(::core::concat!(
            "`", ::core::stringify!($can), "` is not an FDCAN controller: write `FDCAN1`, `FDCAN2` or `FDCAN3`"
        ))
    };
    (@same) => { ::core::compile_error!("`can` and `second_can` must name different FDCAN controllers") };
}

/// Names the first mistake in arguments that `stm32_board!` does not accept. It checks each
/// argument, then their order, and then looks for a missing one.
#[doc(hidden)]
#[macro_export]
macro_rules! __stm32_explain {
    // The brackets collect the names of the well-formed arguments.
    ([$($seen:tt)*] $(,)?) => { $crate::__stm32_explain!(@order [$($seen)*] $($seen)*) };
    // An unsupported chip comes first, because it makes all other fixes useless.
    ([$($seen:tt)*] family: $family:ident, $($rest:tt)*) => {
        $crate::__stm32_if_supported!($family => { $crate::__stm32_explain!([$($seen)* family] $($rest)*) })
    };
    ([$($seen:tt)*] $name:ident $($rest:tt)*) => { $crate::__stm32_explain!(@value [$($seen)* $name] $name $($rest)*) };
    ([$($seen:tt)*] $other:tt $($rest:tt)*) => { $crate::__stm32_explain!(@unknown $other) };

    (@value $seen:tt can: $can:ident { rx: $rx:ident, tx: $tx:ident $(,)? }, $($rest:tt)*) => {
        $crate::__stm32_explain!($seen $($rest)*)
    };
    (@value $seen:tt second_can: $can:ident { rx: $rx:ident, tx: $tx:ident $(,)? }, $($rest:tt)*) => {
        $crate::__stm32_explain!($seen $($rest)*)
    };
    (@value $seen:tt output: $pin:ident, $($rest:tt)*) => { $crate::__stm32_explain!($seen $($rest)*) };
    (@value $seen:tt outputs: [$($pin:ident),+ $(,)?], $($rest:tt)*) => { $crate::__stm32_explain!($seen $($rest)*) };
    (@value $seen:tt id_pins: [$($pin:ident),+ $(,)?], $($rest:tt)*) => { $crate::__stm32_explain!($seen $($rest)*) };
    (@value $seen:tt id: $id:expr, $($rest:tt)*) => { $crate::__stm32_explain!($seen $($rest)*) };
    (@value $seen:tt begin: $pin:ident, $($rest:tt)*) => { $crate::__stm32_explain!($seen $($rest)*) };
    (@value $seen:tt erase: $pin:ident, $($rest:tt)*) => { $crate::__stm32_explain!($seen $($rest)*) };
    (@value $seen:tt log: $log:expr, $($rest:tt)*) => { $crate::__stm32_explain!($seen $($rest)*) };
    (@value $seen:tt separate_bank: $flag:literal, $($rest:tt)*) => { $crate::__stm32_explain!($seen $($rest)*) };
    (@value $seen:tt watchdog: $time:literal ms, $($rest:tt)*) => { $crate::__stm32_explain!($seen $($rest)*) };
    (@value $seen:tt seed: $seed:expr, $($rest:tt)*) => { $crate::__stm32_explain!($seen $($rest)*) };
    (@value $seen:tt on_fault: $function:path, $($rest:tt)*) => { $crate::__stm32_explain!($seen $($rest)*) };
    (@value $seen:tt $name:ident $($rest:tt)*) => {
        $crate::__stm32_example!($name, "`stm32_board!` cannot parse `")
    };

    (@order $seen:tt
        $(family)? $(can)? $(second_can)? $(output)? $(outputs)? $(id_pins)? $(id)? $(begin)? $(erase)? $(log)?
        $(separate_bank)? $(watchdog)? $(seed)? $(on_fault)?
    ) => {
        $crate::__stm32_explain!(@find [family can begin erase log watchdog] $seen)
    };
    (@order $seen:tt $($name:tt)*) => {
        ::core::compile_error!(::core::concat!(
            "the arguments of `stm32_board!` are out of order, or one is repeated. Write them in this order: ",
            $crate::__stm32_explain!(@names)
        ))
    };

    // The first brackets contain the required names that are not found yet.
    (@find [family $($next:tt)*] [family $($seen:tt)*]) => { $crate::__stm32_explain!(@find [$($next)*] [$($seen)*]) };
    (@find [can $($next:tt)*] [can $($seen:tt)*]) => { $crate::__stm32_explain!(@find [$($next)*] [$($seen)*]) };
    (@find [begin $($next:tt)*] [begin $($seen:tt)*]) => { $crate::__stm32_explain!(@find [$($next)*] [$($seen)*]) };
    (@find [erase $($next:tt)*] [erase $($seen:tt)*]) => { $crate::__stm32_explain!(@find [$($next)*] [$($seen)*]) };
    (@find [log $($next:tt)*] [log $($seen:tt)*]) => { $crate::__stm32_explain!(@find [$($next)*] [$($seen)*]) };
    (@find [watchdog] [watchdog $($seen:tt)*]) => { $crate::__stm32_explain!(@usage) };
    (@find $required:tt [$other:tt $($seen:tt)*]) => { $crate::__stm32_explain!(@find $required [$($seen)*]) };
    (@find [$missing:tt $($next:tt)*] []) => {
        $crate::__stm32_example!($missing, "`stm32_board!` needs the argument `")
    };

    (@family $family:ident) => {
        ::core::compile_error!(::core::concat!(
            "`stm32_board!` does not support the family `", ::core::stringify!($family), "`: write `G0`, `G4` or \
             `H7`. For another chip, implement `Board`: see \"Board bring-up\" in the guide"
        ))
    };
    (@unknown $name:tt) => {
        ::core::compile_error!(::core::concat!(
            "`stm32_board!` has no argument `", ::core::stringify!($name), "`. Its arguments are: ",
            $crate::__stm32_explain!(@names)
        ))
    };
    (@usage) => {
        ::core::compile_error!(
            "write `stm32_board!(p, { family: G4, ... })`, where the variable `p` is the result of \
             `embassy_stm32::init`"
        )
    };
    (@names) => {
        "family, can, second_can (optional), output or outputs (optional), id_pins or id, begin, erase, log, \
         separate_bank (optional), watchdog, seed (optional), on_fault (optional)"
    };
}

/// Reports a problem with an argument, and shows the argument's form.
#[doc(hidden)]
#[macro_export]
macro_rules! __stm32_example {
    (family, $problem:tt) => { $crate::__stm32_example!($problem family "G4") };
    (can, $problem:tt) => { $crate::__stm32_example!($problem can "FDCAN1 { rx: PA11, tx: PA12 }") };
    (second_can, $problem:tt) => { $crate::__stm32_example!($problem second_can "FDCAN2 { rx: PB12, tx: PB13 }") };
    (output, $problem:tt) => { $crate::__stm32_example!($problem output "PA1") };
    (outputs, $problem:tt) => { $crate::__stm32_example!($problem outputs "[PA1, PA7]") };
    (id_pins, $problem:tt) => { $crate::__stm32_example!($problem id_pins "[PA4, PA7]") };
    (id, $problem:tt) => { $crate::__stm32_example!($problem id "0") };
    (begin, $problem:tt) => { $crate::__stm32_example!($problem begin "PA0") };
    (erase, $problem:tt) => { $crate::__stm32_example!($problem erase "PA6") };
    (log, $problem:tt) => { $crate::__stm32_example!($problem log "0x0807_0000..0x0808_0000") };
    (separate_bank, $problem:tt) => { $crate::__stm32_example!($problem separate_bank "true") };
    (watchdog, $problem:tt) => { $crate::__stm32_example!($problem watchdog "1000 ms") };
    (seed, $problem:tt) => { $crate::__stm32_example!($problem seed "rng.next_u64()") };
    (on_fault, $problem:tt) => { $crate::__stm32_example!($problem on_fault "my_function") };
    ($unknown:ident, $problem:tt) => { $crate::__stm32_explain!(@unknown $unknown) };
    ($problem:literal $name:ident $value:literal) => {
        ::core::compile_error!(::core::concat!(
            $problem, ::core::stringify!($name), "`: write it in the form `",
            ::core::stringify!($name), ": ", $value, ",`"
        ))
    };
}
