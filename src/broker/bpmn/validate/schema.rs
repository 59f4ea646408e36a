//! The structure that BPMN 2.0 prescribes, in the notation of [`beegate_xml::Schema`].
//!
//! Choreographies, conversations and other parts that no process uses are left open. The parser
//! checks the ends of sequence flows and default flows, because it can name the element.

use std::sync::LazyLock;

use beegate_xml::{Schema, XmlError};
use roxmltree::Document;

use crate::error::BpmnError;

/// Validates a document.
pub(crate) fn document(document: &Document<'_>) -> Result<(), BpmnError> {
    static SCHEMA: LazyLock<Schema> = LazyLock::new(|| Schema::new("www.omg.org/spec/", TABLE));
    SCHEMA
        .validate(document)
        .map_err(|XmlError { line, message }| BpmnError::Schema { line, message })
}

const TABLE: &str = "
definitions: @id=ID @name @targetNamespace @expressionLanguage @typeLanguage @exporter
  @exporterVersion import* extension* root* BPMNDiagram* relationship*
import: @namespace! @location! @importType!
extension relationship correlationSubscription ioBinding complexBehaviorDefinition: #open
documentation: @id=ID @textFormat #text #foreign
extensionElements: #foreign
text script: #text #foreign
incoming outgoing categoryValueRef eventDefinitionRef operationRef source target: #text
supports supportedInterfaceRef loopDataInputRef loopDataOutputRef: #text
interfaceRef endPointRef choreographyRef: #text
flowNodeRef sourceRef targetRef: #IDREF

-base: @id=ID documentation* extensionElements?
auditing monitoring rendering partitionElement < base:
-expression < base: @language @evaluatesToTypeRef #text
condition conditionExpression completionCondition activationCondition < expression:
timeDate timeDuration timeCycle loopCondition loopCardinality < expression:
transformation from to < expression:

-root < base:
choreography correlationProperty endPoint interface partnerEntity partnerRole resource < root: #open
globalTask globalBusinessRuleTask globalManualTask globalScriptTask globalUserTask < root: #open
globalConversation globalChoreographyTask < root: #open
message < root: @name @itemRef=QName
signal < root: @name @structureRef=QName
error < root: @name @errorCode @structureRef=QName
escalation < root: @name @escalationCode @structureRef=QName
itemDefinition < root: @structureRef @isCollection=boolean @itemKind=Information,Physical
dataStore < root: @name @capacity=integer @isUnlimited=boolean @itemSubjectRef=QName dataState?
category < root: @name categoryValue*
categoryValue < base: @value
collaboration < root: @name @isClosed=boolean participant* messageFlow* artifact* conversation*
  conversationAssociation* participantAssociation* messageFlowAssociation* correlationKey*
  choreographyRef* conversationLink*
conversation conversationAssociation participantAssociation messageFlowAssociation: #open
correlationKey conversationLink participantMultiplicity: #open
callConversation subConversation < conversation:
participant < base: @name @processRef=QName interfaceRef* endPointRef* participantMultiplicity?
messageFlow < base: @name @sourceRef!=QName @targetRef!=QName @messageRef=QName
process < root: @name @processType=None,Public,Private @isClosed=boolean @isExecutable=boolean
  @definitionalCollaborationRef=QName supportedInterfaceRef* ioSpecification? ioBinding* auditing?
  monitoring? property* laneSet* flowElement* artifact* resourceRole* correlationSubscription*
  supports*
laneSet childLaneSet < base: @name lane*
lane < base: @name @partitionElementRef=QName partitionElement? flowNodeRef* childLaneSet?
resourceRole inputSet outputSet: #open
performer humanPerformer potentialOwner < resourceRole:

-artifact < base:
association < artifact: @sourceRef!=QName @targetRef!=QName @associationDirection=None,One,Both
group < artifact: @categoryValueRef=QName
textAnnotation < artifact: @textFormat text?

dataState < base: @name
property < base: @name @itemSubjectRef=QName dataState?
dataInput dataOutput inputDataItem outputDataItem < base: @name @itemSubjectRef=QName
  @isCollection=boolean dataState?
ioSpecification < base: dataInput* dataOutput* inputSet+ outputSet+
dataInputAssociation dataOutputAssociation < base: sourceRef* targetRef transformation? assignment*
assignment < base: from to

-flowElement < base: @name auditing? monitoring? categoryValueRef*
dataObject < flowElement: @itemSubjectRef=QName @isCollection=boolean dataState?
dataObjectReference < flowElement: @itemSubjectRef=QName @dataObjectRef=IDREF dataState?
dataStoreReference < flowElement: @itemSubjectRef=QName @dataStoreRef=QName dataState?
sequenceFlow < flowElement: @sourceRef! @targetRef! @isImmediate=boolean
  conditionExpression?
-flowNode < flowElement: incoming* outgoing*
callChoreography choreographyTask subChoreography implicitThrowEvent < flowNode: #open

-gateway < flowNode: @gatewayDirection=Unspecified,Converging,Diverging,Mixed
parallelGateway < gateway:
exclusiveGateway inclusiveGateway < gateway: @default
complexGateway < gateway: @default=IDREF activationCondition?
eventBasedGateway < gateway: @instantiate=boolean @eventGatewayType=Exclusive,Parallel

-activity < flowNode: @isForCompensation=boolean @startQuantity=integer @completionQuantity=integer
  @default=IDREF ioSpecification? property* dataInputAssociation* dataOutputAssociation*
  resourceRole* loop?
task manualTask < activity:
businessRuleTask < activity: @implementation
serviceTask < activity: @implementation @operationRef=QName
sendTask < activity: @implementation @operationRef=QName @messageRef=QName
receiveTask < activity: @implementation @operationRef=QName @messageRef=QName @instantiate=boolean
scriptTask < activity: @scriptFormat script?
userTask < activity: @implementation rendering*
callActivity < activity: @calledElement
subProcess < activity: @triggeredByEvent=boolean laneSet* flowElement* artifact*
transaction < subProcess: @method
adHocSubProcess < subProcess: @cancelRemainingInstances=boolean @ordering=Parallel,Sequential
  completionCondition?
-loop < base:
standardLoopCharacteristics < loop: @testBefore=boolean @loopMaximum=integer loopCondition?
multiInstanceLoopCharacteristics < loop: @isSequential=boolean @behavior=None,One,All,Complex
  @oneBehaviorEventRef=QName @noneBehaviorEventRef=QName loopCardinality? loopDataInputRef?
  loopDataOutputRef? inputDataItem? outputDataItem? complexBehaviorDefinition* completionCondition?

-catchEvent < flowNode: @parallelMultiple=boolean property* dataOutput* dataOutputAssociation*
  outputSet? eventDefinition* eventDefinitionRef*
startEvent < catchEvent: @isInterrupting=boolean
intermediateCatchEvent < catchEvent:
boundaryEvent < catchEvent: @cancelActivity=boolean @attachedToRef!=QName
endEvent intermediateThrowEvent < flowNode: property* dataInput* dataInputAssociation* inputSet?
  eventDefinition* eventDefinitionRef*
-eventDefinition < root:
cancelEventDefinition terminateEventDefinition < eventDefinition:
compensateEventDefinition < eventDefinition: @waitForCompletion=boolean @activityRef=QName
conditionalEventDefinition < eventDefinition: condition
errorEventDefinition < eventDefinition: @errorRef=QName
escalationEventDefinition < eventDefinition: @escalationRef=QName
linkEventDefinition < eventDefinition: @name! source* target?
messageEventDefinition < eventDefinition: @messageRef=QName operationRef?
signalEventDefinition < eventDefinition: @signalRef=QName
timerEventDefinition < eventDefinition: timeDate? timeDuration? timeCycle?

BPMNDiagram: @id=ID @name @documentation @resolution=double BPMNPlane BPMNLabelStyle*
BPMNLabelStyle: #open
BPMNPlane: @id=ID @bpmnElement=QName extension? drawn*
-drawn: @id=ID @bpmnElement=QName extension?
BPMNShape < drawn: @isHorizontal=boolean @isExpanded=boolean @isMarkerVisible=boolean
  @isMessageVisible=boolean @participantBandKind @choreographyActivityShape=QName Bounds BPMNLabel?
BPMNEdge < drawn: @sourceElement=QName @targetElement=QName @messageVisibleKind waypoint waypoint+
  BPMNLabel?
BPMNLabel: @id=ID @labelStyle=QName extension? Bounds?
Bounds: @x!=double @y!=double @width!=double @height!=double
waypoint: @x!=double @y!=double
";
